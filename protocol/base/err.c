#include "protocol/base/err.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"

static const struct {
    int code;
    const char *word;
    int exit_status;
} codes[] = {
    {KPEER_OK, "ok", 0},
    {KPEER_ENOMEM, "out-of-memory", 1},
    {KPEER_EINVAL, "invalid", 2},
    {KPEER_EIO, "failed", 1},
    {KPEER_EAUTH, "not-authentic", 1},
    {KPEER_EREPLAY, "replayed", 1},
    {KPEER_ENOTFOUND, "not-found", 1},
    {KPEER_ETIMEOUT, "timed-out", 4},
    {KPEER_EREFUSED, "refused", 6},
    {KPEER_ELIMIT, "too-large", 1},
    {KPEER_EVERSION, "version", 1},
    {KPEER_EPREFLIGHT, "preflight-red", 5},
    {KPEER_ENOAGENT, "no-agent", 3},
    {KPEER_ECANCELED, "canceled", 1},
    {KPEER_ESTATE, "wrong-state", 1},
    {KPEER_ENOSPC, "disk-full", 1},
};

static void fill_error(struct err *e, int code, const char *fmt, va_list ap)
    __attribute__((format(printf, 3, 0)));

static void fill_error(struct err *e, int code, const char *fmt, va_list ap)
{
    e->code = code;
    e->hint[0] = '\0';
    e->reason = (struct reason){0};
    text_vformat(e->text, sizeof e->text, fmt, ap);
}

int err_set(struct err *e, int code, const char *fmt, ...)
{
    if (e) {
        va_list ap;
        va_start(ap, fmt);
        fill_error(e, code, fmt, ap);
        va_end(ap);
    }
    return code;
}

int err_errno(struct err *e, int errnum, const char *fmt, ...)
{
    int code = errnum == ENOSPC || errnum == EDQUOT ? KPEER_ENOSPC : KPEER_EIO;
    if (e) {
        va_list ap;
        va_start(ap, fmt);
        fill_error(e, code, fmt, ap);
        va_end(ap);
        text_format(e->text, sizeof e->text, "%s", TEXTF("%s: %s", e->text, strerror(errnum)));
    }
    return code;
}

int err_wrap(struct err *e, const char *fmt, ...)
{
    if (!e)
        return KPEER_EIO;
    char old[ERR_TEXT_BYTES];
    memcpy(old, e->text, sizeof old);
    va_list ap;
    va_start(ap, fmt);
    text_vformat(e->text, sizeof e->text, fmt, ap);
    va_end(ap);
    text_format(e->text, sizeof e->text, "%s", TEXTF("%s: %s", e->text, old));
    return e->code;
}

int err_hint(struct err *e, const char *fmt, ...)
{
    if (!e)
        return KPEER_EIO;
    va_list ap;
    va_start(ap, fmt);
    text_vformat(e->hint, sizeof e->hint, fmt, ap);
    va_end(ap);
    return e->code;
}

int err_reason(struct err *e, enum reason_kind kind, const char *subject)
{
    if (!e)
        return KPEER_EIO;
    e->reason.kind = kind;
    snprintf(e->reason.subject, sizeof e->reason.subject, "%s", subject);
    return e->code;
}

const char *err_word(int code)
{
    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++)
        if (codes[i].code == code)
            return codes[i].word;
    return "unknown";
}

const char *err_reason_word(enum reason_kind kind)
{
    static const char *const reasons[] = {
        [REASON_NO_NODE] = "no-node",      [REASON_NO_NETWORK] = "no-network", [REASON_WAITING] = "waiting",
        [REASON_WEAKENS] = "weakens-host", [REASON_RETRYING] = "retrying",
    };

    return (size_t)kind < COUNT_OF(reasons) ? reasons[kind] : NULL;
}

int err_code(const char *word)
{
    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++)
        if (strcmp(codes[i].word, word) == 0)
            return codes[i].code;
    return 0;
}

int err_exit_status(int code)
{
    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++)
        if (codes[i].code == code)
            return codes[i].exit_status;
    return 1;
}
