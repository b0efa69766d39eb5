#include "peer/executor/host/images/parse_images.h"

#include <jansson.h>
#include <ctype.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "peer/base/decode.h"
#include "peer/base/text.h"
#include "peer/executor/base/formats/parse_toml.h"
#include "peer/executor/base/formats/yamljson.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"
#include "protocol/base/typed.h"

#define CTR_FIELDS       12
#define RATE_LIMITED     "the registry's rate limit is reached: try again later, or set images.mirror"
#define CAUSE_LINE_BYTES 4096
#define CHAIN_MAX        3 /* indexes and the manifest */

void image_rows_fini(struct image_rows *rows)
{
    free(rows->rows);
    memset(rows, 0, sizeof *rows);
}

const struct image_row *image_rows_find(const struct image_rows *rows, const char *name)
{
    char full[REFERENCE_BYTES];
    if (!reference_full(name, full))
        return NULL;
    for (size_t i = 0; i < rows->count; i++)
        if (strcmp(rows->rows[i].name, full) == 0)
            return &rows->rows[i];
    return NULL;
}

static int begin_rows(struct image_rows *rows, struct err *err)
{
    memset(rows, 0, sizeof *rows);
    rows->rows = calloc(PARSE_IMAGES_ROWS, sizeof *rows->rows);
    return rows->rows ? 0 : err_set(err, KPEER_ENOMEM, "out of memory");
}

/* Adds an image; a name, digest or id that is none is left out. */
static void add_row(struct image_rows *rows, const char *name, const char *digest, const char *id, bool whole)
{
    struct image_row *row = &rows->rows[rows->count];
    if (rows->count == PARSE_IMAGES_ROWS || !name || !reference_full(name, row->name))
        return;
    row->digest[0] = row->id[0] = '\0';
    if (digest && reference_is_digest(digest))
        mem_copy_text(row->digest, sizeof row->digest, digest);
    if (id && reference_is_digest(id))
        mem_copy_text(row->id, sizeof row->id, id);
    row->whole = whole;
    rows->count++;
}

/* Copies the next line of a text without its end; longer ones are cut. False at the end. */
static bool next_line(const char **at, const char *end, char *line, size_t room)
{
    if (*at >= end)
        return false;
    const char *stop = memchr(*at, '\n', (size_t)(end - *at));
    size_t n = (size_t)((stop ? stop : end) - *at);
    size_t kept = n < room ? n : room - 1;
    memcpy(line, *at, kept);
    line[kept] = '\0';
    *at = stop ? stop + 1 : end;
    return true;
}

/* Splits at blanks, in place; answers how many fields there are, at most CTR_FIELDS. */
static size_t split_fields(char *line, char *field[static CTR_FIELDS])
{
    size_t n = 0;
    char *rest = NULL;
    for (char *word = strtok_r(line, " \t\r", &rest); word && n < CTR_FIELDS;
         word = strtok_r(NULL, " \t\r", &rest))
        field[n++] = word;
    return n;
}

int parse_images_ctr(const char *text, size_t n, struct image_rows *rows, struct err *err)
{
    char line[1024], *field[CTR_FIELDS];
    const char *at = text, *end = text + n;
    if (begin_rows(rows, err) != 0)
        return KPEER_ENOMEM;
    if (!next_line(&at, end, line, sizeof line))
        return 0;
    size_t fields = split_fields(line, field);
    if (fields < 5 || strcmp(field[0], "REF") != 0 || strcmp(field[2], "DIGEST") != 0 ||
        strcmp(field[3], "STATUS") != 0) {
        image_rows_fini(rows);
        return err_set(err, KPEER_EINVAL, "this is not a list of images as ctr prints it");
    }
    while (next_line(&at, end, line, sizeof line)) {
        fields = split_fields(line, field);
        if (fields < 5 || !reference_is_digest(field[2]))
            continue;
        bool unpacked = strcmp(field[fields - 1], "true") == 0;
        add_row(rows, field[0], field[2], NULL, strcmp(field[3], "complete") == 0 || unpacked);
    }
    return 0;
}

static json_t *load_json(const char *text, size_t n, const char *what, struct err *err)
{
    json_error_t e;
    json_t *root = json_loadb(text, n, JSON_REJECT_DUPLICATES, &e);
    if (!root)
        err_set(err, KPEER_EINVAL, "%s is not JSON: %.120s, line %d", what, e.text, e.line);
    return root;
}

/* The digest of "REPOSITORY@DIGEST" that goes with a tag's repository, else of the first. */
static const char *digest_of(const json_t *digests, const char *tag)
{
    const char *first = NULL;
    size_t repository = (size_t)(strrchr(tag, ':') ? strrchr(tag, ':') - tag : 0);
    json_each (digest, digests) {
        const char *text = json_string_value(digest);
        const char *at = text ? strchr(text, '@') : NULL;
        if (!at)
            continue;
        if ((size_t)(at - text) == repository && memcmp(text, tag, repository) == 0)
            return at + 1;
        first = first ? first : at + 1;
    }
    return first;
}

int parse_images_crictl(const char *text, size_t n, struct image_rows *rows, struct err *err)
{
    json_auto_t *root = load_json(text, n, "crictl's listing", err);
    if (!root)
        return KPEER_EINVAL;
    const json_t *images = json_object_get(root, "images");
    if (!json_is_object(root) || (images && !json_is_array(images)))
        return err_set(err, KPEER_EINVAL, "crictl's listing has no list of images");
    if (begin_rows(rows, err) != 0)
        return KPEER_ENOMEM;
    json_each (image, images) {
        const json_t *tags = json_object_get(image, "repoTags");
        json_each (item, tags) {
            const char *tag = json_string_value(item);
            if (tag)
                add_row(rows, tag, digest_of(json_object_get(image, "repoDigests"), tag),
                        jpath_text_or_null(image, "id"), true);
        }
    }
    return 0;
}

bool parse_images_sandbox(const char *text, size_t n, char name[static REFERENCE_BYTES])
{
    json_auto_t *root = load_json(text, n, "", NULL);
    const char *found = jpath_text_or_null(root, "config.sandboxImage");
    return found && reference_full(found, name);
}

bool parse_images_pinned(const char *text, char name[static REFERENCE_BYTES])
{
    char value[REFERENCE_BYTES];
    return (toml_get(text, "plugins.'io.containerd.cri.v1.images'.pinned_images.sandbox", value,
                     sizeof value) ||
            toml_get(text, "plugins.'io.containerd.grpc.v1.cri'.sandbox_image", value, sizeof value)) &&
           reference_full(value, name);
}

int parse_images_docker(const char *text, size_t n, struct image_rows *rows, struct err *err)
{
    char line[2048], name[REFERENCE_BYTES];
    const char *at = text, *end = text + n;
    if (begin_rows(rows, err) != 0)
        return KPEER_ENOMEM;
    while (next_line(&at, end, line, sizeof line)) {
        if (line[strspn(line, " \t\r")] == '\0')
            continue;
        json_auto_t *row = load_json(line, strlen(line), "docker's listing", err);
        const char *repository = jpath_text_or_null(row, "Repository");
        const char *tag = jpath_text_or_null(row, "Tag");
        if (!row) {
            image_rows_fini(rows);
            return KPEER_EINVAL;
        }
        int length = repository && tag ? snprintf(name, sizeof name, "%s:%s", repository, tag) : -1;
        if (length > 0 && (size_t)length < sizeof name)
            add_row(rows, name, jpath_text_or_null(row, "Digest"), jpath_text_or_null(row, "ID"), true);
    }
    return 0;
}

/* containerd is written in Go, which takes the names of fields in any case, and ſ for an s; the last one
 * counts. What it reads must be what is read here. */
static bool is_plain_key(const char *key)
{
    static const char *const names[] = {"manifests", "config",       "digest", "platform",
                                        "os",        "architecture", "variant"};
    for (const char *c = key; *c; c++)
        if (*c & 0x80)
            return false;
    for (size_t i = 0; i < COUNT_OF(names); i++)
        if (strcasecmp(key, names[i]) == 0 && strcmp(key, names[i]) != 0)
            return false;
    return true;
}

static bool is_plain(json_t *value)
{
    json_each (item, value)
        if (!is_plain(item))
            return false;
    json_each_member (key, member, value)
        if (!is_plain_key(key) || !is_plain(member))
            return false;
    return true;
}

/* By any name that containerd has for it; where no system is named it is this one. */
static bool may_be_for(const json_t *entry, const char *architecture)
{
    static const char *const others[][2] = {
        {"x86_64", "amd64"}, {"x86-64", "amd64"}, {"aarch64", "arm64"}, {"armhf", "arm"}, {"armel", "arm"}};
    const char *os = jpath_text(entry, "platform.os"), *word = jpath_text(entry, "platform.architecture");
    for (size_t i = 0; i < COUNT_OF(others); i++)
        if (strcasecmp(word, others[i][0]) == 0)
            word = others[i][1];
    return (!os[0] || strcasecmp(os, "linux") == 0) && strcasecmp(word, architecture) == 0;
}

/* So that containerd takes it before any other architecture that this host could run. */
static bool is_for(const json_t *entry, const char *architecture)
{
    const char *variant = jpath_text(entry, "platform.variant");
    return jpath_is(entry, "platform.os", "linux") &&
           jpath_is(entry, "platform.architecture", architecture) &&
           (!variant[0] || strcmp(architecture, "arm") == 0 ||
            (strcmp(architecture, "arm64") == 0 && strcmp(variant, "v8") == 0));
}

/* The manifest for this platform; one without a platform is taken where it is the only one. KPEER_EAUTH:
 * containerd may take another one than we would. */
static int choose_manifest(const json_t *manifests, const char *architecture, const char **next,
                           struct err *err)
{
    const json_t *found = NULL, *entry;
    size_t count = 0;
    json_each (manifest, manifests) {
        entry = manifest;
        if (!may_be_for(entry, architecture))
            continue;
        found = entry;
        count++;
    }
    if (count > 1 || (found && !is_for(found, architecture)))
        return err_set(err, KPEER_EAUTH, "the image does not specify which one is for linux/%s",
                       architecture);
    if (!found && json_array_size(manifests) == 1 &&
        !json_object_get(json_array_get(manifests, 0), "platform"))
        found = json_array_get(manifests, 0);
    if (!found)
        return err_set(err, KPEER_ENOTFOUND, "the image is not made for linux/%s", architecture);
    *next = jpath_text_or_null(found, "digest");
    return 0;
}

int parse_images_manifest(const char *text, size_t n, const char *architecture, struct image_manifest *out,
                          struct err *err)
{
    json_auto_t *root = load_json(text, n, "the manifest", err);
    if (!root)
        return KPEER_EINVAL;
    const json_t *manifests = json_object_get(root, "manifests"), *config = json_object_get(root, "config");
    const char *next = jpath_text_or_null(config, "digest");
    if (!is_plain(root) || (manifests && config))
        return err_set(err, KPEER_EAUTH, "the manifest can be read in more than one way");
    int rc = manifests ? choose_manifest(manifests, architecture, &next, err) : 0;
    if (rc != 0)
        return rc;
    if (!next || !reference_is_digest(next))
        return err_set(err, KPEER_EINVAL, "the manifest names no configuration by its sha256");
    out->is_index = manifests != NULL;
    mem_copy_text(out->next, sizeof out->next, next);
    return 0;
}

int parse_images_follow(const char *text, size_t n, const char *architecture, struct image_chain *chain,
                        struct err *err)
{
    parse_images_hash(text, n, chain->last);
    if (chain->at.next[0] && strcmp(chain->at.next, chain->last) != 0)
        return err_set(err, KPEER_EINVAL, "%s does not match its digest", chain->at.next);
    if (chain->length++ == 0)
        memcpy(chain->first, chain->last, sizeof chain->first);
    int rc = parse_images_manifest(text, n, architecture, &chain->at, err);
    if (rc == 0 && chain->at.is_index && chain->length == CHAIN_MAX)
        return err_set(err, KPEER_EINVAL, "an index of indices");
    return rc;
}

/* A name within an archive that leads nowhere else. */
static bool is_member(const char *text)
{
    size_t n = strlen(text);
    return n > 0 && n < PARSE_MEMBER_BYTES && text[0] != '/' && text[0] != '-' && !strstr(text, "..") &&
           strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789./_-") == n;
}

/* A digest after the tag is dropped. A name without a tag needs a slash, or it may be a tag itself. */
bool parse_images_add_name(json_t *named, const char *name, json_t *image)
{
    char full[REFERENCE_BYTES];
    bool is_valid = name && (reference_full(TEXTF("%.*s", (int)strcspn(name, "@"), name), full) ||
                             (strchr(name, '/') && reference_full(TEXTF("%s:latest", name), full)));

    return is_valid && json_array_append(yamljson_array(named, full), image) == 0;
}

bool parse_images_add_names(json_t *named, json_t *image)
{
    const json_t *notes = json_object_get(image, "annotations"), *tags = json_object_get(image, "RepoTags");
    bool has_name =
        parse_images_add_name(named, jpath_text_or_null(notes, "io.containerd.image.name"), image) ||
        parse_images_add_name(named, jpath_text_or_null(notes, "org.opencontainers.image.ref.name"), image);

    json_each (tag, tags)
        has_name |= parse_images_add_name(named, json_string_value(tag), image);
    return has_name;
}

static void add_entries(struct archive_entries *out, json_t *image, bool is_oci)
{
    const char *target = jpath_text(image, is_oci ? "digest" : "Config");
    json_auto_t *named = json_object();
    if (is_oci ? reference_is_digest(target) : is_member(target))
        parse_images_add_names(named, image);
    json_each_member_while (name, value, named, out->count < COUNT_OF(out->entry)) {
        struct archive_entry *entry = &out->entry[out->count++];
        mem_copy_text(entry->name, sizeof entry->name, name);
        mem_copy_text(entry->member, sizeof entry->member, target);
        entry->is_manifest = is_oci;
        if (is_oci)
            parse_images_blob(target, entry->member);
    }
}

int parse_images_archive(const char *text, size_t n, struct archive_entries *out, struct err *err)
{
    json_auto_t *root = load_json(text, n, "the archive's list of images", err);
    if (!root)
        return KPEER_EINVAL;
    const json_t *list = json_is_array(root) ? root : json_object_get(root, "manifests");
    if (!json_is_array(list))
        return err_set(err, KPEER_EINVAL, "the archive's list of images is neither Docker's nor OCI's");
    memset(out, 0, sizeof *out);
    json_each (item, list)
        add_entries(out, item, list != root);
    return 0;
}

void parse_images_blob(const char *digest, char member[static PARSE_MEMBER_BYTES])
{
    snprintf(member, PARSE_MEMBER_BYTES, "blobs/sha256/%s", digest + 7);
}

void parse_images_hash(const void *bytes, size_t n, char digest[static STEP_HASH_BYTES])
{
    unsigned char hash[crypto_hash_sha256_BYTES];
    crypto_hash_sha256(hash, bytes, n);
    memcpy(digest, "sha256:", 7);
    mem_hex(digest + 7, hash, sizeof hash);
}

/* IMAGE@DIGEST, quotes and commas, as other programs write them, become two words too. */
static void plain_line(char *line)
{
    char *digest;
    line[strcspn(line, "#")] = '\0';
    typed_plain(line);
    digest = strstr(line, "@sha256:");
    if (digest)
        *digest = ' ';
    for (char *c = line; *c; c++)
        if (strchr("\"',;", *c))
            *c = ' ';
}

/* A digest in capitals, or without its first word, in the form that it has elsewhere. False: it is none. */
static bool plain_digest(const char *word, char out[static STEP_HASH_BYTES])
{
    const char *hex = strncasecmp(word, "sha256:", 7) == 0 ? word + 7 : word;
    if (strlen(hex) != 64)
        return false;
    memcpy(out, "sha256:", 7);
    for (size_t i = 0; i <= 64; i++)
        out[7 + i] = (char)tolower((unsigned char)hex[i]);
    return reference_is_digest(out);
}

/* The image and its digest, in either order; what is wrong, or NULL. */
static const char *read_wanted(char *line, char **image, char digest[static STEP_HASH_BYTES])
{
    char *field[CTR_FIELDS];
    size_t fields = split_fields(line, field);
    *image = NULL;
    if (fields == 0)
        return NULL;
    if (fields != 2)
        return "expected two words: IMAGE DIGEST";
    bool swapped = plain_digest(field[0], digest);
    if (!reference_is_image(field[swapped]))
        return "there is no image with its tag, as registry.k8s.io/pause:3.9";
    if (!swapped && !plain_digest(field[1], digest))
        return "the second word is not sha256: and 64 hex digits";
    *image = field[swapped];
    return NULL;
}

static int read_digests(const char *at, const char *end, struct image_rows *rows, struct err *err)
{
    char line[1024], digest[STEP_HASH_BYTES], *image;
    if (begin_rows(rows, err) != 0)
        return KPEER_ENOMEM;
    for (int number = 1; next_line(&at, end, line, sizeof line); number++) {
        plain_line(line);
        const char *fault = read_wanted(line, &image, digest);
        if (!fault && image && rows->count == PARSE_IMAGES_ROWS)
            fault = "too many lines";
        if (fault) {
            image_rows_fini(rows);
            return err_set(err, KPEER_EINVAL, "line %d: %s", number, fault);
        }
        if (image)
            add_row(rows, image, digest, NULL, true);
    }
    return 0;
}

int parse_images_digests(const char *bytes, size_t n, struct image_rows *rows, struct err *err)
{
    cleanup_free char *text = malloc(DECODE_ROOM(n));

    if (!text)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    int code = decode_text("line", bytes, n, text, err);
    if (code)
        return code;
    for (char *at = strchr(text, '\r'); at; at = strchr(at, '\r'))
        *at = at[1] == '\n' ? ' ' : '\n';
    return read_digests(text, text + strlen(text), rows, err);
}

/* Behind `WORDS "…": ` where the text has it; else the text. */
static const char *behind_quote(const char *text, const char *words)
{
    const char *at = strstr(text, words);
    const char *quote = at ? strchr(at + strlen(words), '"') : NULL;
    const char *end = quote ? strstr(quote + 1, "\": ") : NULL;
    return end ? end + 3 : text;
}

/* Cuts each URL down to its host, in place. A signed URL is longer than a whole message, and the reason
 * follows it. */
static void shorten_urls(char *line)
{
    for (char *at = line; (at = strstr(at, "://")) != NULL; at += 3) {
        bool is_http = (at - line >= 4 && strncmp(at - 4, "http", 4) == 0) ||
                       (at - line >= 5 && strncmp(at - 5, "https", 5) == 0);
        char *path = at + 3 + strcspn(at + 3, "/ \"\\"), *end = path + strcspn(path, " \"\\");
        if (end > path && end[-1] == ':')
            end--;
        if (is_http)
            memmove(path, end, strlen(end) + 1);
    }
}

/* The host of a failed request, unless it is the registry in the image's name, which the caller reports. A
 * firewall often allows a registry and not the hosts that it redirects to. */
static void find_other_host(const char *line, char host[static REFERENCE_BYTES])
{
    const char *request = strstr(line, "failed to do request:"),
               *url = request ? strstr(request, "://") : NULL;
    char named[REFERENCE_BYTES + 2];
    host[0] = '\0';
    if (!url)
        return;
    snprintf(host, REFERENCE_BYTES, "%.*s", (int)strcspn(url + 3, " \"\\"), url + 3);
    snprintf(named, sizeof named, "\"%s/", host);
    if (strstr(line, named))
        host[0] = '\0';
}

void parse_images_cause(const char *errout, char *cause, size_t cause_bytes)
{
    size_t n = strlen(errout);
    while (n && strchr(" \t\r\n", errout[n - 1]))
        n--;
    size_t start = n;
    while (start && errout[start - 1] != '\n')
        start--;
    char line[CAUSE_LINE_BYTES], host[REFERENCE_BYTES], text[sizeof line + sizeof host + 2];
    snprintf(line, sizeof line, "%.*s", (int)(n - start < sizeof line ? n - start : sizeof line - 1),
             errout + start);
    shorten_urls(line);
    find_other_host(line, host);
    const char *at =
        behind_quote(strncmp(line, "ctr: ", 5) == 0 ? line + 5 : line, "failed to resolve reference");
    text_format(text, sizeof text, "%s%s%s", host, host[0] ? ": " : "",
                behind_quote(at, "failed to do request:"));
    mem_clip_words(cause, cause_bytes, text);
}

bool parse_images_is_missing(const char *cause)
{
    return strstr(cause, "not found") || strstr(cause, "manifest unknown") || strstr(cause, "name unknown");
}

bool parse_images_is_denied(const char *cause)
{
    return strcasestr(cause, "unauthorized") || strstr(cause, "403 Forbidden") ||
           strstr(cause, "403 (Forbidden)") ||
           (strstr(cause, "denied") && !strstr(cause, "permission denied"));
}

#define UNRESOLVED                                                                                           \
    "check this host's DNS (/etc/resolv.conf), or set images.mirror; " HINT_SET_PROXY HINT_THEN_FIX
#define UNREACHABLE                                                                                          \
    "check the connection to the registry, or set images.mirror; " HINT_SET_PROXY HINT_THEN_FIX
#define WRONG_NAME                                                                                           \
    "use the name from the certificate in images.mirror, or check this host's DNS and /etc/hosts"
/* images.ca does not apply to public registries. */
#define UNTRUSTED                                                                                            \
    "for your own mirror, specify the registry's CA: images.ca: FILE; if a proxy inspects "                  \
    "TLS, " HINT_TRUST_CA "; `sudo systemctl restart containerd`"

const char *parse_images_hint(const char *cause)
{
    static const struct {
        const char *word;
        const char *hint;
    } known[] = {
        {"permission denied", "this requires root privileges: repeat the command as root"},
        {"containerd.sock", "does containerd run? See: `systemctl status containerd`"},
        {"Docker daemon", "does Docker run? See: `systemctl status docker`"},
        {"proxyconnect",
         "the proxy is unreachable: correct https_proxy=http://HOST:PORT in /etc/environment" HINT_THEN_FIX},
        {"Proxy Authentication Required", HINT_PROXY_LOGIN HINT_THEN_FIX},
        {"expired or is not yet valid",
         "set this host's clock (to see how: `kpeer preflight`), or use another mirror"},
        {"no such host", UNRESOLVED},
        {"lookup ", UNRESOLVED},
        {"toomanyrequests", RATE_LIMITED},
        {"Too Many Requests", RATE_LIMITED},
        {"HTTP response to HTTPS", "the registry uses plain HTTP: set images.insecure: true"},
        {"certificate is valid for", WRONG_NAME},
        {"IP SANs", WRONG_NAME},
        {"x509", UNTRUSTED},
        {"certificate", UNTRUSTED},
        {"no space left", "free space where the runtime keeps images (/var/lib/containerd), then try again"},
        {"timeout", UNREACHABLE},
        {"network is unreachable", UNREACHABLE},
        {"no route to host", UNREACHABLE},
        {"connection reset", UNREACHABLE},
        {"connection refused",
         "is the registry running? Then try again: `sudo kpeer images pull`; " HINT_SET_PROXY HINT_THEN_FIX},
    };
    for (size_t i = 0; i < COUNT_OF(known); i++)
        if (strstr(cause, known[i].word))
            return known[i].hint;
    if (parse_images_is_denied(cause))
        return "the registry lacks this image, requires a login or blocks this address: use another mirror "
               "(images.mirror)";
    if (strstr(cause, "Forbidden")) /* Go omits the status code of a refused CONNECT */
        return "the proxy blocks this registry: allow it there, or set images.mirror";
    if (parse_images_is_missing(cause))
        return "the registry does not have this image: set images.mirror to one that has it, or put an "
               "archive of it into images.archives";
    return "check the connection to the registry, or set images.mirror or images.archives; then: `sudo kpeer "
           "images pull`";
}

bool parse_images_is_unreachable(const char *cause)
{
    return strcmp(parse_images_hint(cause), UNREACHABLE) == 0;
}
