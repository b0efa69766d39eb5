/* What a server that breaks off is told from one whose certificate is not taken. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <arpa/inet.h>
#include <cmocka.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/executor/base/web.h"
#include "tests/unit/certificates_world.h"
#include "tests/unit/temp_root.h"

static int listen_somewhere(uint16_t *port)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t n = sizeof at;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&at, n), 0);
    assert_int_equal(listen(fd, 4), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &n), 0);
    *port = ntohs(at.sin_port);
    return fd;
}

/* Answers one caller: by TLS with the certificate in `file`, or NULL: hangs up. */
static pid_t serve_one(int listening, const char *file)
{
    pid_t pid = fork();
    if (pid)
        return pid;
    int fd = accept(listening, NULL, NULL);
    if (file) {
        SSL_CTX *tls = SSL_CTX_new(TLS_server_method());
        SSL_CTX_use_certificate_chain_file(tls, file);
        SSL_CTX_use_PrivateKey_file(tls, file, SSL_FILETYPE_PEM);
        SSL *ssl = SSL_new(tls);
        SSL_set_fd(ssl, fd);
        SSL_accept(ssl);
    }
    _exit(0);
}

static int ask(const char *served, const struct web_client *client)
{
    uint16_t port;
    int fd = listen_somewhere(&port), code;
    pid_t pid = serve_one(fd, served);
    struct web_answer answer;
    code = web_get("127.0.0.1", port, "/", client, &answer, NULL);
    free(answer.body);
    waitpid(pid, NULL, 0);
    close(fd);
    return code;
}

static void test_who_breaks_off_has_not_refused(void **state)
{
    struct ca ca = {0};
    struct made made;
    char text[sizeof made];
    assert_int_equal(ca_make(time(NULL), &ca, NULL), 0);
    made_by(&ca, "system:masters", -60, 3600, &made);
    snprintf(text, sizeof text, "%s%s", made.cert, made.key);
    put_file("/own.pem", text, 0600);
    put_file("/ca.pem", ca.cert, 0644);
    char own[128], authority[128];
    snprintf(own, sizeof own, "%s", in_root("/own.pem"));
    snprintf(authority, sizeof authority, "%s", in_root("/ca.pem"));
    const struct web_client client = {.ca = authority, .own_file = own};
    assert_int_equal(ask(NULL, &client), KPEER_EIO);
    assert_int_equal(ask(own, &client), KPEER_EAUTH); /* it is nobody's certificate for this address */
    ca_fini(&ca);
}

enum ending { CLOSES, STALLS, FLOODS };

/* GETs from a server that sends `text` and then ends so. */
static int get_text(const char *text, enum ending ending, struct web_answer *answer)
{
    static char buffer[65536];
    uint16_t port;
    int listening = listen_somewhere(&port);
    pid_t pid = fork();
    if (pid == 0) {
        int fd = accept(listening, NULL, NULL);
        bool open = recv(fd, buffer, sizeof buffer, 0) > 0 && send(fd, text, strlen(text), 0) > 0;
        while (open && ending != CLOSES)
            open = (ending == STALLS ? recv(fd, buffer, 1, 0) : send(fd, buffer, sizeof buffer, 0)) > 0;
        _exit(0);
    }
    int code = web_get("127.0.0.1", port, "/", NULL, answer, NULL);
    waitpid(pid, NULL, 0);
    close(listening);
    return code;
}

static void test_a_partial_response_is_an_error(void **state)
{
    struct web_answer answer;
    assert_int_equal(get_text("HTTP/1.0 200 OK\r\n\r\n{", FLOODS, &answer), KPEER_ELIMIT);
    assert_int_equal(get_text("HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\n{", CLOSES, &answer), KPEER_EIO);
    assert_int_equal(get_text("HTTP/1.0 200 OK\r\n\r\n{", STALLS, &answer), KPEER_EIO);
    assert_null(answer.body);
    assert_int_equal(answer.status, 0);
}

static void test_a_response_ends_at_its_length_or_with_the_connection(void **state)
{
    struct web_answer answer;
    assert_int_equal(get_text("HTTP/1.1 403 Forbidden\r\ncontent-length: 2\r\n\r\n{}", FLOODS, &answer), 0);
    assert_int_equal(answer.status, 403);
    assert_int_equal(answer.n, 2);
    assert_string_equal(answer.body, "{}");
    free(answer.body);
    assert_int_equal(get_text("HTTP/1.0 200 OK\r\n\r\na\r\nContent-Length: 99", CLOSES, &answer), 0);
    assert_string_equal(answer.body, "a\r\nContent-Length: 99");
    free(answer.body);
}

#define CHUNKED "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"

static void test_chunks(void **state)
{
    struct web_answer answer;
    assert_int_equal(get_text(CHUNKED "2\r\nab\r\nA;x=y\r\n\r\n0\r\n\r\ncde\r\n0\r\n\r\n", STALLS, &answer),
                     0);
    assert_string_equal(answer.body, "ab\r\n0\r\n\r\ncde");
    free(answer.body);
    assert_int_equal(get_text(CHUNKED "2\r\nab\r\n", CLOSES, &answer), KPEER_EIO);
    assert_int_equal(get_text(CHUNKED "x\r\n\r\n", CLOSES, &answer), KPEER_EIO);
    assert_int_equal(get_text(CHUNKED "ffffffffffffffff\r\nab\r\n0\r\n\r\n", CLOSES, &answer), KPEER_EIO);
}

/* Each server accepts one connection, and answers two requests on it, a byte at a time. */
static void test_a_session_reuses_its_connection_until_that_closes(void **state)
{
    uint16_t port;
    int listening = listen_somewhere(&port);
    for (int server = 0; server < 2; server++) {
        pid_t pid = fork();
        if (pid == 0) {
            char request[512];
            int fd = accept(listening, NULL, NULL);
            for (int i = 0; i < 2 && recv(fd, request, sizeof request, 0) > 0; i++)
                for (const char *at = TEXTF(CHUNKED "1\r\n%d\r\n0\r\n\r\n", i);
                     *at && send(fd, at, 1, 0) == 1; at++)
                    usleep(100);
            _exit(0);
        }
        for (int i = 0; i < 2; i++) {
            struct web_answer answer;
            assert_int_equal(web_send("127.0.0.1", port, "test", &(struct web_request){"host", .path = "/"},
                                      &answer, NULL),
                             0);
            assert_string_equal(answer.body, i ? "1" : "0");
            free(answer.body);
        }
        waitpid(pid, NULL, 0);
    }
    close(listening);
}

static void test_retry_after(void **state)
{
    static const struct {
        const char *header;
        uint32_t ms;
    } cases[] = {{"retry-after: 2", 2000},
                 {"Retry-After: 99999999999999999999", 60000},
                 {"Retry-After: soon", 0},
                 {"X-Retry-After: 2", 0}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct web_answer answer;
        assert_int_equal(get_text(TEXTF("HTTP/1.0 429 No\r\n%s\r\n\r\n", cases[i].header), CLOSES, &answer),
                         0);
        assert_int_equal(answer.retry_after_ms, cases[i].ms);
        free(answer.body);
    }
}

static void test_a_path_cannot_add_headers(void **state)
{
    struct web_answer answer;
    assert_int_equal(web_ask(-1, &(struct web_request){.path = "/a\r\nB:c"}, &answer, NULL), KPEER_EINVAL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_chunks),
        cmocka_unit_test(test_a_session_reuses_its_connection_until_that_closes),
        cmocka_unit_test(test_retry_after),
        cmocka_unit_test(test_a_path_cannot_add_headers),
        cmocka_unit_test(test_who_breaks_off_has_not_refused),
        cmocka_unit_test(test_a_partial_response_is_an_error),
        cmocka_unit_test(test_a_response_ends_at_its_length_or_with_the_connection),
    };
    signal(SIGPIPE, SIG_IGN);
    open_root();
    return cmocka_run_group_tests(tests, NULL, remove_root);
}
