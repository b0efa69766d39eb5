/* The way of an upgrade, also when it breaks off again and again; and how Nodes are told. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "protocol/base/mem.h"
#include "protocol/base/wanted.h"
#include "protocol/check/upgrade.h"

static struct nodes nodes;

static void cluster(const char *plane, size_t count, ...)
{
    va_list ap;
    va_start(ap, count);
    memset(&nodes, 0, sizeof nodes);
    mem_copy_text(nodes.version, sizeof nodes.version, plane);
    for (size_t i = 0; i < count; i++) {
        struct node_at *a = &nodes.node[nodes.count++];
        snprintf(a->name, sizeof a->name, "node%zu", i + 1);
        mem_copy_text(a->version, sizeof a->version, va_arg(ap, const char *));
        a->ready = true;
    }
    va_end(ap);
    nodes.node[count - 1].master = true; /* not the first by name */
}

static void assert_way(const char *target, const char *wanted)
{
    char way[256] = "";
    struct err err = {0};
    if (upgrade_way(&nodes, target, &err) != 0) {
        snprintf(way, sizeof way, "%s", err_word(err.code));
        assert_true(err.text[0]);
    }
    for (size_t i = 0; i < nodes.way_count; i++)
        snprintf(way + strlen(way), sizeof way - strlen(way), "%s%s", i ? " " : "", nodes.way[i]);
    assert_string_equal(way, wanted);
}

static void test_no_minor_version_is_skipped(void **state)
{
    cluster("v1.35.2", 2, "v1.35.2", "v1.35.2");
    assert_way("v1.37.1", "v1.36 v1.37.1");
    assert_way("v1.36.0", "v1.36.0");
    assert_way("v1.35.9", "v1.35.9");
    assert_way("v1.35.2", "");
    assert_way("v1.35.1", err_word(KPEER_EREFUSED));
    assert_way("v2.0.0", err_word(KPEER_EINVAL));
    assert_way("v1.99.0", err_word(KPEER_ELIMIT));
}

static void test_what_broke_off_is_ended_first(void **state)
{
    cluster("v1.36.0", 3, "v1.35.2", "v1.36.0", "v1.36.0");
    assert_way("v1.37.1", "v1.36.0 v1.37.1");
    assert_way("v1.36.0", "v1.36.0");
    cluster("v1.36.0", 2, "v1.36.0", "v1.36.0");
    strcpy(nodes.node[0].begun, "v1.36.0"); /* it has the new kubelet, and may lack the rest */
    assert_way("v1.36.0", "v1.36.0");
    strcpy(nodes.node[0].begun, "v1.37.1");
    assert_way("v1.37.1", "v1.37.1");
}

static void assert_next(const char *name, const char *version)
{
    struct upgrade_next next;
    assert_true(upgrade_next(&nodes, &next));
    assert_string_equal(nodes.node[next.node].name, name);
    assert_string_equal(nodes.way[next.way], version);
    upgrade_done(&nodes, &next);
}

static void test_master_first_and_all_before_the_next_version(void **state)
{
    struct upgrade_next next;
    cluster("v1.20.2", 3, "v1.20.2", "v1.20.2", "v1.20.2");
    strcpy(nodes.node[1].begun, "v1.21.2");
    assert_int_equal(upgrade_way(&nodes, "v1.22.2", NULL), 0);
    strcpy(nodes.way[0], "v1.21.2");
    assert_next("node3", "v1.21.2");
    assert_next("node2", "v1.21.2");
    assert_next("node1", "v1.21.2");
    assert_string_equal(nodes.version, "v1.21.2");
    assert_next("node3", "v1.22.2");
    assert_next("node1", "v1.22.2");
    assert_next("node2", "v1.22.2");
    assert_false(upgrade_next(&nodes, &next));
}

/* A kubelet must not be newer than the API server that its host is led to, which may be any master's. */
static void test_all_masters_before_any_worker(void **state)
{
    struct upgrade_next next;
    cluster("v1.35.2", 4, "v1.35.2", "v1.35.2", "v1.35.2", "v1.35.2");
    nodes.node[1].master = true;
    strcpy(nodes.node[0].begun, "v1.36.0"); /* one that broke off under an older kpeer */
    assert_int_equal(upgrade_way(&nodes, "v1.36.0", NULL), 0);
    assert_next("node2", "v1.36.0");
    assert_next("node4", "v1.36.0");
    assert_next("node1", "v1.36.0");
    assert_next("node3", "v1.36.0");
    assert_false(upgrade_next(&nodes, &next));
}

/* ---- a cluster whose upgrade breaks off at random points ---- */

static unsigned minor_of(const char *version)
{
    struct version v;
    assert_true(version_parse(version, &v));
    return v.minor;
}

/* Each host goes up by one minor version at a time, and no kubelet is newer than the control plane. */
static void carry_out(const struct upgrade_next *next, struct nodes *real, unsigned how_far)
{
    struct node_at *a = &real->node[next->node];
    const char *version = nodes.way[next->way];
    assert_true(minor_of(version) <= minor_of(a->version) + 1);
    if (how_far > 0)
        strcpy(a->begun, version);
    if (how_far > 1 && a->master)
        strcpy(real->version, version);
    assert_true(how_far < 2 || minor_of(real->version) >= minor_of(version));
    if (how_far > 2)
        strcpy(a->version, version);
    if (how_far > 3)
        a->begun[0] = '\0';
    for (size_t i = 0; i < real->count; i++)
        assert_true(minor_of(real->node[i].version) + 1 >= minor_of(real->version));
}

static void test_ends_however_often_it_breaks_off(void **state)
{
    for (unsigned seed = 0; seed < 2000; seed++) {
        unsigned random = seed * 2654435761u + 1, breaks = 0;
        cluster("v1.20.2", 4, "v1.20.2", "v1.20.2", "v1.20.2", "v1.20.2");
        struct nodes *real = malloc(sizeof *real);
        assert_non_null(real);
        *real = nodes;
        for (;;) {
            struct upgrade_next next;
            nodes = *real; /* typed again: nothing is remembered */
            assert_int_equal(upgrade_way(&nodes, "v1.23.2", NULL), 0);
            for (size_t i = 0; i < nodes.way_count; i++)
                if (!wanted_is_exact(nodes.way[i]))
                    strcat(nodes.way[i], ".2");
            if (nodes.way_count == 0)
                break;
            while (upgrade_next(&nodes, &next)) {
                random = random * 1103515245u + 12345u;
                unsigned how_far = breaks < 30 && random >> 16 & 1 ? random >> 20 & 3 : 4;
                carry_out(&next, real, how_far);
                if (how_far < 4) {
                    breaks++;
                    break;
                }
                upgrade_done(&nodes, &next);
            }
        }
        for (size_t i = 0; i < real->count; i++)
            assert_string_equal(real->node[i].version, "v1.23.2");
        free(real);
    }
}

static void test_told_and_read(void **state)
{
    struct nodes *read = calloc(1, sizeof *read);
    uint8_t *bytes = NULL;
    size_t n = 0;
    assert_non_null(read);
    cluster("v1.20.2", 3, "v1.20.2", "v1.21.2", "v1.20.2");
    strcpy(nodes.node[1].begun, "v1.21.2");
    assert_int_equal(upgrade_way(&nodes, "v1.21.2", NULL), 0);
    assert_int_equal(nodes_encode(&nodes, &bytes, &n, NULL), 0);
    assert_int_equal(nodes_decode(bytes, n, read, NULL), 0);
    assert_memory_equal(read, &nodes, sizeof nodes);
    for (size_t cut = 0; cut < n; cut++)
        assert_int_not_equal(nodes_decode(bytes, cut, read, NULL), 0);
    bytes[1]++; /* of a later format */
    assert_int_equal(nodes_decode(bytes, n, read, NULL), KPEER_EVERSION);
    free(bytes);
    strcpy(nodes.node[0].name, "No Name");
    assert_int_equal(nodes_encode(&nodes, &bytes, &n, NULL), 0);
    assert_int_equal(nodes_decode(bytes, n, read, NULL), KPEER_EINVAL);
    free(bytes);
    free(read);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_minor_version_is_skipped),
        cmocka_unit_test(test_what_broke_off_is_ended_first),
        cmocka_unit_test(test_master_first_and_all_before_the_next_version),
        cmocka_unit_test(test_all_masters_before_any_worker),
        cmocka_unit_test(test_ends_however_often_it_breaks_off),
        cmocka_unit_test(test_told_and_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
