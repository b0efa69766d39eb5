/*
 * How the hosts of a group see each other, as a JSON tree.
 *
 * The agent makes the tree for the request "survey"; `kpeer preflight` shows it.
 *
 *   {"took_ms": N, "green": BOOL,
 *    "hosts": [{"name", "address", "answer": "full"|"busy"|"none", "kubernetes", "clock_offset_ms", "mtu"}],
 *    "faults": [{"check", "level": "red"|"warn", "hosts": [{"name", "address"}], "text", "next"}]}
 *
 * "green" is true when no fault is red. A fault of all hosts together has no hosts of its own.
 */
#ifndef KPEER_REPORT_SURVEY_H
#define KPEER_REPORT_SURVEY_H

#include <jansson.h>

#include "peer/report/writer.h"
#include "protocol/check/survey.h"

#define REPORT_SURVEY_MS 45000 /* to wait for the answer: the surveys of other hosts may come first */

/* A new reference; NULL when out of memory. */
json_t *report_survey(const struct survey_report *r);

#endif
