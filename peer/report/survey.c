#include "peer/report/survey.h"

/* What comes from other hosts may not be UTF-8; jansson takes nothing else. */
static json_t *text_value(const char *s)
{
    char safe[ERR_TEXT_BYTES];
    writer_safe(safe, sizeof safe, s);
    return json_string(safe);
}

static json_t *report_host(const struct survey_host *h)
{
    static const char *const answers[] = {
        [ANSWER_NONE] = "none", [ANSWER_BUSY] = "busy", [ANSWER_FULL] = "full"};
    const struct profile *p = h->check.profile;
    return json_pack("{s:o, s:o, s:s, s:o, s:I, s:i}", "name", text_value(p->name), "address",
                     text_value(p->address), "answer", answers[h->answer], "kubernetes",
                     text_value(p->facts.kubernetes_version), "clock_offset_ms",
                     (json_int_t)h->check.clock_offset_ms, "mtu", (int)h->mtu);
}

static json_t *report_fault(const struct survey_report *r, const struct check_fault *f)
{
    json_t *hosts = json_array();
    for (size_t i = 0; i < f->host_count && i < CHECK_NAMED_MAX && f->host[i] < r->count; i++) {
        const struct profile *p = r->host[f->host[i]].check.profile;
        json_array_append_new(
            hosts, json_pack("{s:o, s:o}", "name", text_value(p->name), "address", text_value(p->address)));
    }
    return json_pack("{s:s, s:s, s:o, s:o, s:o}", "check", f->check, "level",
                     f->level == FINDING_RED ? "red" : "warn", "hosts", hosts, "text", text_value(f->text),
                     "next", text_value(f->hint));
}

json_t *report_survey(const struct survey_report *r)
{
    json_t *hosts = json_array(), *faults = json_array();
    bool green = true;
    for (size_t i = 0; i < r->count; i++)
        json_array_append_new(hosts, report_host(&r->host[i]));
    for (size_t i = 0; i < r->fault_count; i++) {
        json_array_append_new(faults, report_fault(r, &r->fault[i]));
        green &= r->fault[i].level != FINDING_RED;
    }
    return json_pack("{s:i, s:b, s:o, s:o}", "took_ms", (int)r->took_ms, "green", green, "hosts", hosts,
                     "faults", faults);
}
