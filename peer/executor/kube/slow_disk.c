#include "peer/executor/kube/slow_disk.h"

#include <string.h>
#include <time.h>

#include "peer/base/text.h"
#include "peer/base/timestamp.h"
#include "peer/executor/kube/last_words.h"
#include "protocol/base/mem.h"

#define TIME_FIELD "\"ts\":\""
#define RECENT_S   600
#define SLOW_SYNCS 5 /* a good disk stalls once in a while too, as during an image pull */

/* etcd's wal.go logs this message. Its "apply request took too long" is no evidence: a busy CPU causes that
 * too. */
bool slow_disk_is_logged(struct exec_ctx *ctx)
{
    time_t since = time(NULL) - RECENT_S;
    cleanup_free char *log = last_words_read_newest(ctx, "kube-system_etcd-", "etcd", since);
    unsigned count = 0;

    for (struct text_lines l = {.rest = log}; text_next_line(&l);) {
        const char *field = strstr(l.line, TIME_FIELD);
        bool is_slow = strstr(l.line, "\"msg\":\"slow fdatasync\"") != NULL;

        count += is_slow && field && timestamp_parse(field + strlen(TIME_FIELD)) >= since;
    }
    return count >= SLOW_SYNCS;
}
