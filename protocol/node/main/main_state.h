/* The private state of protocol/node/main. */
#ifndef KPEER_NODE_MAIN_STATE_H
#define KPEER_NODE_MAIN_STATE_H

#include "protocol/node/acting/acting.h"
#include "protocol/node/apps/apps.h"
#include "protocol/node/backup/backup.h"
#include "protocol/node/backup/repository.h"
#include "protocol/node/base/state.h"
#include "protocol/node/health/health.h"
#include "protocol/node/joining/joining.h"
#include "protocol/node/joining/work.h"
#include "protocol/node/masters/masters.h"
#include "protocol/node/membership/membership.h"
#include "protocol/node/operations/operation.h"

struct dispatch {
    uint64_t wake_ms;     /* when the next step was due at the latest; 0: before the first */
    bool is_news;         /* this step is about a beacon, a pulse, a pull or a push */
    bool was_committed;   /* before this step */
    uint64_t conflict_ms; /* last told */
    struct record other;  /* of a second cluster in the group, as its majority signed it */
};

struct recorder {
    uint64_t digest, again_ms; /* of the last list, and when its Events are renewed */
    uint32_t step;
};

extern const struct part part_work, part_forming_end;
void view_member(const struct node *n, const struct member *m, uint64_t now_ms, struct member_view *out);
extern const struct part part_further;
void further_message(struct node *n, struct member *m, enum message type, struct pack_reader *r);
void net_message(struct node *n, const struct node_event *ev, struct member *m);
void net_show_conflict(const struct node *n, struct node_status *out);
void sequence_publish_profile(struct node *n);
/* What this host waits for, and what is wrong. */
void status_trouble(const struct node *n, struct node_status *out);

/* ---- layout.c ---- */

/* The sizes with the state of all parts. */
extern const size_t layout_node_bytes, layout_member_bytes;
/* Zeroed, in one block for free(). NULL: out of memory. */
struct node *layout_new_node(void);

/* ---- alerts.c. Notifications and the heartbeat. Every member follows the incidents
 * (protocol/check/incident.h), and one sends: the acting master, else the member with the lowest id. If its
 * request fails, the next one tries too. */

extern const struct part part_alerts;
/* Merges a log, and returns whether it had news. One that cannot be read is ignored. */
bool alerts_load(struct node *n, const struct stored *s);
/* EV_CONDITIONS, which is also this part's clock. */
void alerts_update(struct node *n, const struct conditions *own);

#endif
