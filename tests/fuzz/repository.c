/* The requests of a host's restic to the master's repository. */
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/backup/restic/server.h"
#include "tests/fuzz/fuzz.h"

#define ABC "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad" /* SHA-256 of "abc" */

static void write_file(const char *path, const char *text)
{
    cleanup_fd int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, S_IRWXU);

    FUZZ_MUST(file_write_all(fd, text, strlen(text)));
}

/* No request changes a stored file, or reads one that is not restic's. */
static void serve(const uint8_t *bytes, size_t n)
{
    const char *directory = TEXTF("%s/repository", fuzz_folder());
    cleanup_fd int before = open(".", O_PATH | O_CLOEXEC);
    BIO *client, *server;
    char reply[4096] = "";

    FUZZ_MUST(!mkdir(directory, S_IRWXU) && !chdir(directory) && !mkdir("index", S_IRWXU));
    write_file("index/" ABC, "abc");
    write_file("other", "private");
    FUZZ_MUST(BIO_new_bio_pair(&client, 0, &server, 0));
    server = BIO_push(BIO_new(BIO_f_buffer()), server);
    BIO_write(client, bytes, (int)n);
    server_answer(server, &(struct server_rules){.hides_data = false});
    BIO_read(client, reply, sizeof reply - 1);
    BIO_free_all(server);
    BIO_free(client);
    cleanup_free char *stored = file_text("index/" ABC, sizeof reply);
    FUZZ_MUST(stored && strcmp(stored, "abc") == 0 && !strstr(reply, "private"));
    FUZZ_MUST(!fchdir(before) && !file_remove_tree(directory, true, NULL));
}

static void seed(struct fuzz_sink *sink)
{
    static const char *const requests[] = {
        "POST /index/" ABC " HTTP/1.1\r\nContent-Length: 3\r\n\r\nabd",
        "GET /index/" ABC " HTTP/1.1\r\nRange: bytes=1-2\r\n\r\nGET /index/ HTTP/1.1\r\n\r\n",
        "DELETE /index/" ABC " HTTP/1.1\r\n\r\nGET /index/../other HTTP/1.1\r\n\r\n"};

    for (size_t i = 0; i < COUNT_OF(requests); i++)
        fuzz_give(sink, requests[i], strlen(requests[i]));
}

const struct fuzz_target fuzz_repository[] = {
    {"repository", "restic's requests to the master", 2048, serve, seed},
    {0},
};
