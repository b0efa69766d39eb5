/*
 * Which Service gets which addresses. The master's step runs against an API that lists the test's Services
 * and records writes; the hosts' step answers its orders from files of the test's.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/executor/checks/preflight/host.h"
#include "peer/executor/kube/objects.h"
#include "peer/executor/cluster/kube.h"
#include "peer/executor/reconcile/reconcile.h"
#include "protocol/base/mem.h"
#include "protocol/wire/apps.h"
#include "tests/unit/fake_api.h"
#include "tests/unit/temp_root.h"

#define ONE   "192.168.56.11"
#define TWO   "192.168.56.12"
#define BOTH  ONE "," TWO
#define NOTE  "kpeer/load-balancer"
#define HOSTS 2

enum behavior { ANSWERS, SILENT, OFF };

static enum behavior behavior[HOSTS];
static json_t *services;
static struct executor_config cfg;
static struct exec_ctx ctx;
static bool may_fail;

static void serve(const struct web_request *request, struct web_answer *out)
{
    if (access(in_root(request->address ? "no-loopback" : "no-endpoint"), F_OK) == 0)
        return;
    out->status = WEB_FORBIDDEN;
    if (access(in_root(TEXTF("refuse-%s", request->method)), F_OK) == 0)
        return;
    fake_api_serve_files(request, out);
    for (size_t i = 0; request->body && i < json_array_size(services); i++) {
        json_t *service = json_array_get(services, i);
        json_auto_t *patch = json_loads(request->body, 0, NULL);
        if (strcmp(request->path,
                   TEXTF("/api/v1/namespaces/default/services/%s/status", apps_name(service))) == 0)
            json_object_update_recursive(service, patch);
    }
}

static int setup(void **state)
{
    static const char *const lists[] = {"persistentvolumes", "storageclasses", "certificatesigningrequests",
                                        "nodes"};
    open_root();
    memset(&cfg, 0, sizeof cfg);
    cfg.services = true;
    cfg.port = 7373;
    snprintf(cfg.root, sizeof cfg.root, "%s", root);
    fake_api_open();
    fake_api_handler = serve;
    put_program("iptables-save", "#!/bin/sh\n");
    snprintf(cfg.tools[TOOL_IPTABLES_SAVE], sizeof cfg.tools[0], "%s/iptables-save", root);
    for (size_t i = 0; i < COUNT_OF(lists); i++)
        put_file(lists[i], "{\"items\": []}", 0600);
    ctx = (struct exec_ctx){.cfg = &cfg, .step_id = 1, .deadline_ms = clock_ms() + 600000};
    behavior[0] = behavior[1] = ANSWERS;
    may_fail = false;
    services = json_array();
    return 0;
}

static int teardown(void **state)
{
    json_decref(services);
    return remove_root(state);
}

/* ---- Services ---- */

static json_t *field(json_t *service, const char *first, const char *second)
{
    return json_object_get(json_object_get(service, first), second);
}

static void add_port(json_t *service, const char *protocol, int port)
{
    json_array_append_new(field(service, "spec", "ports"),
                          json_pack("{s:s,s:i}", "protocol", protocol, "port", port));
}

static void edit_port(json_t *service, const char *protocol, int port)
{
    json_array_clear(field(service, "spec", "ports"));
    add_port(service, protocol, port);
}

/* Later ones are younger. */
static json_t *create_service(const char *name, int port)
{
    json_t *service =
        json_pack("{s:{s:s,s:s,s:s,s:o,s:{}},s:{s:s,s:[]},s:{s:{}}}", "metadata", "name", name, "namespace",
                  "default", "resourceVersion", "7", "creationTimestamp",
                  json_sprintf("2026-01-01T00:00:%02zuZ", json_array_size(services)), "annotations", "spec",
                  "type", "LoadBalancer", "ports", "status", "loadBalancer");
    add_port(service, "TCP", port);
    json_array_append_new(services, service);
    return service;
}

static void set_addresses(json_t *service, const char *first, const char *second)
{
    json_object_set_new(
        field(service, "status", "loadBalancer"), "ingress",
        json_pack("[{s:s},o*]", "ip", first, second ? json_pack("{s:s}", "ip", second) : NULL));
}

static void set_note(json_t *service, const char *note)
{
    json_object_set_new(field(service, "metadata", "annotations"), NOTE, json_string(note));
}

static const char *note_of(json_t *service)
{
    return jpath_text(jpath_at(service, "metadata.annotations"), NOTE);
}

static const char *addresses_of(json_t *service)
{
    static char list[256];
    json_t *ingress = json_object_get(field(service, "status", "loadBalancer"), "ingress");
    list[0] = '\0';
    for (size_t i = 0, n = 0; i < json_array_size(ingress); i++)
        n += (size_t)snprintf(list + n, sizeof list - n, "%s%s", i ? "," : "",
                              jpath_text(json_array_get(ingress, i), "ip"));
    return list;
}

/* ---- hosts ---- */

static void listen_on(int host, const char *table, int port)
{
    char path[64], line[128];
    snprintf(path, sizeof path, "node%d/proc/net/%s", host, table);
    snprintf(line, sizeof line, " 0: 00000000:%04X 00000000:0000 %s 0\n", (unsigned)port,
             table[0] == 't' ? "0A" : "07");
    put_file(path, line, 0644);
}

static void answer_order(size_t i, const struct apps_host *order, struct step_result *report)
{
    static struct executor_config host_cfg;
    struct exec_ctx host = ctx;
    struct step step = {.kind = STEP_APPS_HOST, .blob = order->note, .blob_bytes = order->note_bytes};
    struct err err = {0};
    host_cfg = cfg;
    host.cfg = &host_cfg;
    snprintf(host_cfg.root, sizeof host_cfg.root, "%s/node%zu", root, i + 1);
    if (behavior[i] == ANSWERS)
        assert_int_equal(host_apps(&host, &step, report, &err), 0);
}

static void run_check(struct step_result reports[static HOSTS], bool waited, struct step_result *orders)
{
    struct apps_host hosts[] = {{.name = "node1", .address = ONE}, {.name = "node2", .address = TWO}};
    size_t count = behavior[1] == OFF ? 1 : HOSTS;
    json_auto_t *list = json_pack("{s:s,s:O}", "kind", "ServiceList", "items", services);
    struct pack_writer w;
    struct err err = {0};
    assert_int_equal(json_dump_file(list, in_root("services"), 0), 0);
    pack_writer_init(&w, STEP_BLOB_MAX);
    pack_put_array(&w, 2);
    pack_put_bool(&w, waited);
    pack_put_array(&w, count);
    for (size_t i = 0; i < count; i++) {
        hosts[i].note = reports[i].blob;
        hosts[i].note_bytes = reports[i].blob_bytes;
        apps_put_host(&w, &hosts[i]);
        free(reports[i].blob);
        reports[i] = (struct step_result){0};
    }
    assert_int_equal(pack_writer_end(&w, NULL), 0);
    const struct step step = {.kind = STEP_APPS, .blob = w.bytes, .blob_bytes = w.used};
    if (kube_apps(&ctx, &step, orders, &err) != 0 && !may_fail)
        fail_msg("%s", err.text);
    pack_writer_fini(&w);
}

/* Checks and orders follow each other as the agent runs them. */
static void settle(void)
{
    static struct step_result reports[HOSTS], orders;
    bool waited = false;
    put_file("calls", "", 0600);
    for (int round = 0; round < 8; round++) {
        struct pack_reader r;
        orders = (struct step_result){0};
        run_check(reports, waited, &orders);
        if (!orders.blob_bytes)
            return;
        waited = false;
        assert_int_equal(pack_open(&r, orders.blob, orders.blob_bytes, 3, NULL), 0);
        for (uint32_t left = pack_array(&r, 1, HOSTS); left > 0; left--) {
            struct apps_host h;
            apps_read_host(&r, &h);
            size_t i = strcmp(h.name, "node2") == 0;
            answer_order(i, &h, &reports[i]);
            waited |= !reports[i].blob;
        }
        assert_int_equal(pack_close(&r, NULL), 0);
        free(orders.blob);
    }
    fail_msg("the master keeps asking the hosts");
}

static json_t *publish_service(const char *name, int port)
{
    json_t *service = create_service(name, port);
    settle();
    assert_string_equal(addresses_of(service), BOTH);
    return service;
}

static void assert_wrote(const char *file, const char *text)
{
    if (!strstr(get_file(file), text))
        fail_msg("no \"%s\" in %s: %s", text, file, get_file(file));
}

static void assert_refused(json_t *service, const char *reason)
{
    settle();
    assert_string_equal(addresses_of(service), "");
    assert_non_null(strstr(note_of(service), reason));
    assert_wrote("POST", reason);
}

static void assert_nothing_changes(void)
{
    put_file("POST", "", 0600);
    settle();
    assert_null(strstr(get_file("calls"), "PATCH"));
    assert_string_equal(get_file("POST"), "");
}

/* ---- the tests ---- */

static void test_a_service_gets_the_addresses_of_the_live_hosts(void **state)
{
    json_t *web = publish_service("web", 80);
    assert_string_equal(note_of(web), BOTH);
    assert_nothing_changes();
    behavior[1] = OFF;
    settle();
    assert_string_equal(addresses_of(web), ONE);
    behavior[1] = ANSWERS;
    settle();
    assert_string_equal(addresses_of(web), BOTH);
}

static void test_an_address_is_added_only_to_the_version_that_was_checked(void **state)
{
    publish_service("web", 80);
    assert_wrote("calls", "\"resourceVersion\":\"7\"");
}

static void test_a_lost_host_is_withdrawn_at_once(void **state)
{
    struct step_result reports[HOSTS] = {{0}}, orders = {0};
    json_t *web = publish_service("web", 80), *db = publish_service("db", 5432);
    behavior[1] = OFF;
    put_file("calls", "", 0600);
    run_check(reports, false, &orders);
    free(orders.blob);
    assert_string_equal(addresses_of(web), ONE);
    assert_string_equal(addresses_of(db), ONE);
    assert_null(strstr(get_file("calls"), "/services/web ")); /* no read for each Service */
}

static void test_a_port_of_a_host_is_refused_and_reported_once(void **state)
{
    listen_on(2, "tcp", 80);
    json_t *web = create_service("web", 80);
    assert_refused(web, "TCP port 80 is used by the host node2");
    assert_wrote("POST", "\"reason\":\"PortInUse\"");
    assert_nothing_changes();
    listen_on(2, "tcp", 81);
    settle();
    assert_string_equal(addresses_of(web), BOTH);
}

static void test_reserved_ports_are_refused_where_nothing_listens(void **state)
{
    static const int ports[] = {22, 2379, 2380, 6443, 7373, 10250, 10256};
    json_t *web = create_service("web", 80);
    for (size_t i = 0; i < COUNT_OF(ports); i++) {
        edit_port(web, "TCP", ports[i]);
        assert_refused(web, "is used by the hosts");
    }
    edit_port(web, "UDP", 8472);
    assert_refused(web, "UDP port 8472 is used by the hosts, for Flannel");
}

static void test_an_edited_port_is_checked(void **state)
{
    listen_on(1, "tcp", 81);
    listen_on(2, "udp", 80);
    json_t *web = publish_service("web", 80);
    edit_port(web, "TCP", 10250);
    assert_refused(web, "TCP port 10250");
    edit_port(web, "TCP", 80);
    settle();
    assert_string_equal(addresses_of(web), BOTH);
    edit_port(web, "UDP", 80);
    assert_refused(web, "UDP port 80 is used by the host node2");
    edit_port(web, "TCP", 80);
    settle();
    add_port(web, "TCP", 81);
    assert_refused(web, "TCP port 81 is used by the host node1");
}

static void test_an_edit_does_not_take_the_port_of_a_running_service(void **state)
{
    json_t *older = publish_service("older", 80), *younger = publish_service("younger", 81);
    edit_port(older, "TCP", 81);
    assert_refused(older, "TCP port 81 is used by Service default/younger");
    assert_string_equal(addresses_of(younger), BOTH);
}

static void test_the_older_of_two_new_services_gets_the_port(void **state)
{
    json_t *older = create_service("z", 80);
    assert_refused(create_service("a", 80), "TCP port 80 is used by Service default/z");
    assert_string_equal(addresses_of(older), BOTH);
}

static void test_node_ports_and_external_addresses_are_taken(void **state)
{
    json_t *other = create_service("other", 8080), *web = create_service("web", 30080);
    json_t *spec = json_object_get(other, "spec");
    json_object_set_new(spec, "type", json_string("NodePort"));
    json_object_set_new(json_array_get(json_object_get(spec, "ports"), 0), "nodePort", json_integer(30080));
    json_object_set_new(spec, "externalIPs", json_pack("[s]", TWO));
    assert_refused(web, "TCP port 30080 is used by Service default/other");
    edit_port(web, "TCP", 8080);
    assert_refused(web, "TCP port 8080 is used by Service default/other");
}

static void test_host_ports_of_pods_and_sctp_are_seen(void **state)
{
    put_program("iptables-save", "#!/bin/sh\ncat <<END\n"
                                 "-A CNI-DN-2e2f8d5b91929ef9fc152 -d 127.0.0.1/32 -p tcp -m tcp --dport 8081 "
                                 "-j DNAT --to-destination 10.4.0.7:80\n"
                                 "-A CNI-DN-04579c7bb67f4c3f6cca0 -p tcp -m tcp --dport 8082 -j DNAT "
                                 "--to-destination 10.4.0.10:80\nEND\n");
    put_file("node1/proc/net/sctp/eps",
             " ENDPT     SOCK   STY SST HBKT LPORT   UID INODE LADDRS\n"
             "       0        0 2   10  9    36412     0 465001933 " ONE "\n",
             0644);
    json_t *web = publish_service("web", 8081);
    edit_port(web, "TCP", 8082);
    assert_refused(web, "TCP port 8082 is used by the host");
    edit_port(web, "SCTP", 36412);
    assert_refused(web, "SCTP port 36412 is used by the host node1");
}

static void test_a_listener_is_seen_among_many_connections(void **state)
{
    listen_on(1, "tcp", 80);
    FILE *table = fopen(in_root("node1/proc/net/tcp"), "a");
    for (int i = 0; i < 10000; i++)
        fprintf(table, "%-149s\n", " 1: 0B38A8C0:1F90 0C38A8C0:9C40 01");
    fclose(table);
    assert_refused(create_service("web", 80), "TCP port 80 is used by the host node1");
}

static void test_a_host_that_returns_or_starts_listening_is_left_out(void **state)
{
    listen_on(2, "tcp", 80);
    behavior[1] = OFF;
    json_t *web = create_service("web", 80);
    settle();
    behavior[1] = ANSWERS;
    settle();
    assert_string_equal(addresses_of(web), ONE);
    assert_wrote("POST", "a host's address is omitted: TCP port 80 is used by the host node2");
    assert_nothing_changes();
    listen_on(2, "tcp", 81);
    listen_on(1, "tcp6", 80);
    settle();
    assert_string_equal(addresses_of(web), TWO);
}

static void test_no_answer_is_not_consent(void **state)
{
    behavior[1] = SILENT;
    json_t *web = create_service("web", 80);
    settle();
    assert_string_equal(addresses_of(web), ONE);
    assert_wrote("POST", "the host node2 has not confirmed");
    behavior[1] = ANSWERS;
    settle();
    assert_string_equal(addresses_of(web), BOTH);
    behavior[1] = SILENT;
    assert_nothing_changes(); /* it has consented to this port */
    edit_port(web, "TCP", 81);
    settle();
    assert_string_equal(addresses_of(web), ONE);
}

static void test_silence_does_not_lift_a_refusal(void **state)
{
    listen_on(2, "tcp", 80);
    assert_refused(create_service("web", 80), "node2");
    behavior[1] = SILENT;
    assert_nothing_changes();
}

static void test_a_replaced_service_is_recognized(void **state)
{
    json_t *web = publish_service("web", 80);
    json_object_clear(field(web, "metadata", "annotations"));
    publish_service("second", 81);
    assert_string_equal(note_of(web), BOTH);
    set_note(web, "192.168.56.99"); /* from an old export */
    set_addresses(web, ONE, "192.168.56.19");
    publish_service("third", 82);
    assert_string_equal(addresses_of(web), BOTH);
}

static void test_no_annotation_spares_a_service_the_check(void **state)
{
    json_t *web = publish_service("web", 80);
    json_object_clear(field(web, "metadata", "annotations"));
    edit_port(web, "TCP", 10250);
    assert_refused(web, "TCP port 10250");
    listen_on(1, "tcp", 81);
    edit_port(web, "TCP", 81);
    set_note(web, "forged");
    set_addresses(web, ONE, NULL);
    assert_refused(web, "TCP port 81 is used by the host node1");
}

static void test_services_of_others_are_left_alone(void **state)
{
    json_t *pinned = publish_service("pinned", 80), *classy = create_service("classy", 22);
    set_addresses(pinned, TWO, NULL);
    json_object_set_new(json_object_get(classy, "spec"), "loadBalancerClass", json_string("example.com/lb"));
    set_addresses(classy, ONE, TWO);
    assert_nothing_changes();
    set_addresses(create_service("metal", 22), "10.0.0.7", NULL);
    create_service("new", 81);
    assert_nothing_changes();
}

static void test_any_number_of_ports(void **state)
{
    listen_on(2, "tcp", 9099);
    json_t *many = create_service("many", 9000);
    for (int port = 9001; port < 9099; port++)
        add_port(many, "TCP", port);
    settle();
    assert_string_equal(addresses_of(many), BOTH);
    add_port(many, "TCP", 9099);
    assert_refused(many, "TCP port 9099 is used by the host node2");
}

static void test_switched_off_it_takes_back_what_it_gave(void **state)
{
    json_t *web = publish_service("web", 80), *fresh = create_service("new", 81);
    cfg.services = false;
    settle();
    assert_string_equal(addresses_of(web), "");
    assert_string_equal(note_of(web), "");
    assert_string_equal(addresses_of(fresh), "");
}

static void test_a_port_is_withdrawn_without_the_endpoint_and_without_events(void **state)
{
    json_t *web = publish_service("web", 80);
    may_fail = true;
    edit_port(web, "TCP", 6443);
    put_file("no-endpoint", "", 0600);
    put_file("refuse-POST", "", 0600);
    settle();
    assert_string_equal(addresses_of(web), "");
    assert_int_equal(rename(in_root("no-endpoint"), in_root("no-loopback")), 0);
    edit_port(web, "TCP", 80);
    settle();
    assert_string_equal(addresses_of(web), BOTH);
}

static void test_the_admission_policy_is_created_once(void **state)
{
    publish_service("web", 80);
    assert_null(strstr(get_file("PATCH"), "validatingadmission")); /* this API server has no such kind */
    put_file("validatingadmissionpolicies", "{\"items\": []}", 0600);
    settle();
    assert_wrote("PATCH", "'10250/TCP'");
    assert_wrote("POST", "kpeer-created-port-policy");
    put_file("kpeer-created-port-policy", "{}", 0600);
    settle();
    assert_null(strstr(get_file("calls"), "PATCH"));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_service_gets_the_addresses_of_the_live_hosts),
        TEST(test_an_address_is_added_only_to_the_version_that_was_checked),
        TEST(test_a_lost_host_is_withdrawn_at_once),
        TEST(test_a_port_of_a_host_is_refused_and_reported_once),
        TEST(test_reserved_ports_are_refused_where_nothing_listens),
        TEST(test_an_edited_port_is_checked),
        TEST(test_an_edit_does_not_take_the_port_of_a_running_service),
        TEST(test_the_older_of_two_new_services_gets_the_port),
        TEST(test_node_ports_and_external_addresses_are_taken),
        TEST(test_host_ports_of_pods_and_sctp_are_seen),
        TEST(test_a_listener_is_seen_among_many_connections),
        TEST(test_a_host_that_returns_or_starts_listening_is_left_out),
        TEST(test_no_answer_is_not_consent),
        TEST(test_silence_does_not_lift_a_refusal),
        TEST(test_a_replaced_service_is_recognized),
        TEST(test_no_annotation_spares_a_service_the_check),
        TEST(test_services_of_others_are_left_alone),
        TEST(test_any_number_of_ports),
        TEST(test_switched_off_it_takes_back_what_it_gave),
        TEST(test_a_port_is_withdrawn_without_the_endpoint_and_without_events),
        TEST(test_the_admission_policy_is_created_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
