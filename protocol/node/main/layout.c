/* Allocates the state of all parts. No other source file sees all of their layouts. */
#include <stdlib.h>

#include "protocol/node/acting/acting_state.h"
#include "protocol/node/apps/apps_state.h"
#include "protocol/node/backup/backup_state.h"
#include "protocol/node/base/state.h"
#include "protocol/node/health/health_state.h"
#include "protocol/node/joining/joining_state.h"
#include "protocol/node/main/main_state.h"
#include "protocol/node/masters/masters_state.h"
#include "protocol/node/membership/membership_state.h"
#include "protocol/node/operations/operations_state.h"

struct whole_node {
    struct node shared;
#define STATE(type, name) struct type name;
#include "protocol/node/base/parts.def"
#undef STATE
};

struct whole_member {
    struct member shared;
    struct job job;
    struct plan_copy plan;
    struct apps_part apps;
    struct volumes_part volumes;
};

const size_t layout_node_bytes = sizeof(struct whole_node), layout_member_bytes = sizeof(struct whole_member);

static struct member *new_member(void)
{
    struct whole_member *all = calloc(1, sizeof *all);
    if (all)
        all->shared = (struct member){
            .job = &all->job, .plan = &all->plan, .apps = &all->apps, .volumes = &all->volumes};
    return (struct member *)all;
}

struct node *layout_new_node(void)
{
    struct whole_node *all = calloc(1, sizeof *all);
    if (!all)
        return NULL;
#define STATE(type, name) all->shared.name = &all->name;
#include "protocol/node/base/parts.def"
#undef STATE
    all->shared.new_member = new_member;
    return &all->shared;
}
