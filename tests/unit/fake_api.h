/*
 * An API server for unit tests, without a socket: it replaces api_exchange (CMakeLists.txt).
 *
 * Each request is appended to the file "calls" of the test's root as a line "METHOD PATH[ BODY]". The
 * response comes from the first of these that exists:
 *
 *   fake_api_handler
 *   the shell script "api" in the root, run there with the arguments METHOD PATH BODY [OWN_ADDRESS].
 *       It prints the body. Exit status 0 is 200, 1 is a broken connection, and any other N is 400 + N
 *   fake_api_serve_files
 */
#ifndef KPEER_TESTS_FAKE_API_H
#define KPEER_TESTS_FAKE_API_H

#include "peer/executor/base/web.h"

#define FAKE_API_KUBECONFIG "clusters:\n- cluster: {server: 'http://192.0.2.1:6443'}\n"

/* Sets out->status and out->body (from malloc; NULL is "{}"). Status 0 is a broken connection, and a negative
 * one is that error. */
extern void (*fake_api_handler)(const struct web_request *request, struct web_answer *out);

/* Writes admin.conf, and clears the handler. Call it after open_root. */
void fake_api_open(void);

/* A GET returns the file named after the path's last segment, or 404. A write succeeds, and its line is also
 * appended to the file named after its method. */
void fake_api_serve_files(const struct web_request *request, struct web_answer *out);

#endif
