/* What is advised where the hosts of a group do not fit together: done on the fault that it is told for, and
 * the group looked at again. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/check/survey.h"

#define HOSTS 3

static struct profile profile[HOSTS];
static struct survey_host host[HOSTS];
static const struct record *record; /* NULL: there is no cluster yet; else the first host would join it */
static struct check_fault fault[SURVEY_FAULTS_MAX];
static size_t faults;

static int set_up(void **state)
{
    memset(profile, 0, sizeof profile);
    memset(host, 0, sizeof host);
    record = NULL;
    for (size_t i = 0; i < HOSTS; i++) {
        struct profile *p = &profile[i];
        snprintf(p->name, sizeof p->name, "node%zu", i + 1);
        snprintf(p->address, sizeof p->address, "192.168.56.%zu", 11 + i);
        strcpy(p->pod_cidr, "10.244.0.0/16");
        strcpy(p->service_cidr, "10.96.0.0/12");
        strcpy(p->facts.kubernetes_version, "v1.20.2");
        p->has_facts = true;
        p->facts.machine_id[0] = p->facts.product_uuid[0] = (uint8_t)(i + 1);
        p->facts.cpus = CHECK_MASTER_CPUS;
        p->facts.memory_mb = CHECK_MASTER_MEMORY_MB;
        p->nets.net_count = p->nets.mac_count = 1;
        strcpy(p->nets.net[0], "192.168.56.0/24");
        p->nets.mac[0][5] = (uint8_t)(i + 1);
        host[i] = (struct survey_host){
            .check = {p, 0, true, false}, .answer = ANSWER_FULL, .serves = true, .mtu = 1500};
        memset(host[i].listen, LISTEN_OURS, sizeof host[i].listen);
        for (size_t d = 0; d < survey_spread(HOSTS); d++) {
            memset(host[i].seen.tcp[d], REACH_OK, SURVEY_TCP_PORTS);
            host[i].seen.heard[d] = 1500;
        }
    }
    return 0;
}

static void look(void)
{
    struct check_list list = {.fault = fault, .room = SURVEY_FAULTS_MAX, .level = FINDING_WARN};
    struct check_host plain[HOSTS];
    for (size_t i = 0; i < HOSTS; i++)
        plain[i] = host[i].check;
    memset(fault, 0, sizeof fault);
    if (record) {
        faults = !check_newcomer(plain, HOSTS, record, fault);
        return;
    }
    check_hosts(plain, HOSTS, true, &list);
    assert_int_equal(survey_judge(host, HOSTS, HOSTS, &list), 0);
    faults = list.count;
}

static void is_told(const char *advice)
{
    look();
    for (size_t i = 0; i < faults; i++)
        if (strstr(fault[i].hint, advice))
            return;
    fail_msg("\"%s\" is not told; the first of %zu: %s: %s", advice, faults, fault[0].text, fault[0].hint);
}

static void all_is_well(void)
{
    look();
    if (faults)
        fail_msg("%s: %s", fault[0].text, fault[0].hint);
}

static void test_a_copy(void **state)
{
    profile[1].facts.product_uuid[0] = 1;
    is_told("give the cloned VM a hardware UUID of its own in its hypervisor");
    profile[1].facts.product_uuid[0] = 2;
    all_is_well();
    profile[1].nets.mac[0][5] = 1;
    is_told("give the cloned VM new hardware addresses in its hypervisor");
    profile[1].nets.mac[0][5] = 2;
    all_is_well();
}

static void test_a_clock(void **state)
{
    host[1].check.clock_offset_ms = 420000;
    is_told("set its clock (to see how, there: `kpeer preflight`");
    host[1].check.clock_offset_ms = 10;
    all_is_well();
}

static void test_versions(void **state)
{
    struct record r = {
        .pod_cidr = "10.244.0.0/16", .service_cidr = "10.96.0.0/12", .kubernetes_version = "v1.20.9"};
    strcpy(profile[0].facts.kubernetes_version, "v1.21.0");
    is_told("set the same kubernetes in kpeer.yaml on all hosts");
    record = &r;
    is_told("set kubernetes to the cluster's version in kpeer.yaml here");
    strcpy(profile[0].facts.kubernetes_version, "v1.20.2");
    all_is_well();
    record = NULL;
    all_is_well();
}

static void test_an_unfinished_upgrade(void **state)
{
    for (size_t i = 0; i < HOSTS; i++)
        strcpy(profile[i].cluster_id, "c1");
    strcpy(profile[0].facts.kubernetes_version, "v1.21.3");
    is_told("sudo kpeer upgrade v1.21.3");
    strcpy(profile[1].facts.kubernetes_version, "v1.21.3");
    is_told("sudo kpeer upgrade v1.21.3");
    profile[2].cluster_id[0] = '\0'; /* an upgrade does not reach a host that has not joined */
    is_told("set the same kubernetes in kpeer.yaml on all hosts");
    strcpy(profile[2].facts.kubernetes_version, "v1.21.3");
    all_is_well();
}

static void set_ranges(const char *pod, const char *service)
{
    for (size_t i = 0; i < HOSTS; i++) {
        strcpy(profile[i].pod_cidr, pod);
        strcpy(profile[i].service_cidr, service);
    }
}

static void test_ranges(void **state)
{
    strcpy(profile[2].pod_cidr, "10.245.0.0/16");
    is_told("remove all but one host's values of pod_cidr");
    set_ranges("10.245.0.0/16", "10.96.0.0/12");
    all_is_well();
    strcpy(profile[2].nets.net[0], "10.245.3.0/24");
    is_told("set pod_cidr: 10.246.0.0/16 in kpeer.yaml, the same on every host");
    set_ranges("10.42.0.0/16", "10.96.0.0/12");
    all_is_well();
    set_ranges("10.42.0.0/16", "10.42.8.0/24");
    is_told("choose other values for pod_cidr or service_cidr in kpeer.yaml, the same on every host");
    set_ranges("10.42.0.0/23", "10.43.0.0/16");
    is_told("choose a larger pod_cidr");
    set_ranges("10.42.0.0/22", "10.43.0.0/16");
    all_is_well();
}

/* A cluster keeps its ranges. */
static void test_ranges_of_a_cluster(void **state)
{
    struct record r = {
        .pod_cidr = "10.244.0.0/16", .service_cidr = "10.96.0.0/12", .kubernetes_version = "v1.20.2"};
    record = &r;
    strcpy(profile[0].nets.net[0], "10.244.3.0/24");
    is_told("renumber that network, or remove it from this host");
    profile[0].nets.net_count = 0;
    all_is_well();
    strcpy(r.pod_cidr, "10.244.0.0/23");
    is_told("or recreate the cluster, with a larger pod_cidr");
    strcpy(r.pod_cidr, "10.244.0.0/22");
    all_is_well();
}

static void test_who_can_be_the_master(void **state)
{
    for (size_t i = 0; i < HOSTS; i++)
        profile[i].facts.memory_mb = 1100;
    is_told("give one host 2 CPUs and 1700 MB or more, or remove role: worker from one that has them");
    profile[1].facts.memory_mb = 1700;
    all_is_well();
    profile[1].role = ROLE_WORKER;
    is_told("`sudo kpeer up --role auto`");
    profile[1].role = ROLE_AUTO;
    all_is_well();
}

static void test_a_firewall(void **state)
{
    for (size_t i = 0; i < HOSTS; i++)
        for (size_t d = 0; d < survey_spread(HOSTS); d++)
            if ((i + d + 1) % HOSTS == 1)
                host[i].seen.tcp[d][0] = REACH_FILTERED;
    is_told("open it there (`sudo nft list ruleset`, `sudo iptables -S`, `sudo ufw status`)");
    for (size_t i = 0; i < HOSTS; i++)
        for (size_t d = 0; d < survey_spread(HOSTS); d++)
            host[i].seen.tcp[d][0] = REACH_OK;
    all_is_well();
}

static void all_hear(uint16_t bytes)
{
    for (size_t i = 0; i < HOSTS; i++)
        for (size_t d = 0; d < survey_spread(HOSTS); d++)
            host[i].seen.heard[d] = bytes;
}

/* A tunnel between the hosts lets shorter packets through. */
static void test_long_packets(void **state)
{
    all_hear(1400);
    is_told("or set the same smaller one on all hosts");
    host[0].mtu = 1400;
    is_told("give its interface the MTU of the others");
    host[1].mtu = host[2].mtu = 1400;
    all_is_well();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_a_copy, set_up),
        cmocka_unit_test_setup(test_a_clock, set_up),
        cmocka_unit_test_setup(test_versions, set_up),
        cmocka_unit_test_setup(test_an_unfinished_upgrade, set_up),
        cmocka_unit_test_setup(test_ranges, set_up),
        cmocka_unit_test_setup(test_ranges_of_a_cluster, set_up),
        cmocka_unit_test_setup(test_who_can_be_the_master, set_up),
        cmocka_unit_test_setup(test_a_firewall, set_up),
        cmocka_unit_test_setup(test_long_packets, set_up),
    };
    if (sodium_init() < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
