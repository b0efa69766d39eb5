#include "peer/executor/formats/yamlout.h"
#include "protocol/base/mem.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

void yamlout_init(struct yamlout *y)
{
    memset(y, 0, sizeof *y);
    y->bytes = malloc(YAMLOUT_MAX_BYTES); /* one that grew would leave unwiped copies behind */
    if (!y->bytes || !yaml_emitter_initialize(&y->emitter)) {
        y->failed = true;
        return;
    }
    yaml_emitter_set_output_string(&y->emitter, y->bytes, YAMLOUT_MAX_BYTES - 1, &y->n);
    yaml_emitter_set_width(&y->emitter, -1);
    yaml_emitter_set_unicode(&y->emitter, 1);
    if (!yaml_emitter_open(&y->emitter))
        y->failed = true;
}

void yamlout_document(struct yamlout *y, yaml_document_t *document)
{
    if (y->failed) {
        yaml_document_delete(document);
        return;
    }
    document->start_implicit = 0;
    document->end_implicit = 1;
    if (!yaml_emitter_dump(&y->emitter, document)) /* which deletes the document */
        y->failed = true;
}

static void wipe_emitter(yaml_emitter_t *e)
{
    if (e->buffer.start)
        sodium_memzero(e->buffer.start, (size_t)(e->buffer.end - e->buffer.start));
    if (e->raw_buffer.start)
        sodium_memzero(e->raw_buffer.start, (size_t)(e->raw_buffer.end - e->raw_buffer.start));
}

int yamlout_finish(struct yamlout *y, char **out, size_t *n, struct err *err)
{
    if (!y->failed && !yaml_emitter_close(&y->emitter))
        y->failed = true;
    if (!y->failed && !yaml_emitter_flush(&y->emitter))
        y->failed = true;
    bool failed = y->failed || !y->n;
    const char *problem = y->emitter.problem;
    int code = y->emitter.error == YAML_MEMORY_ERROR ? KPEER_ENOMEM : KPEER_EINVAL;
    if (failed)
        err_set(err, code, "cannot write YAML: %s",
                problem ? problem : "a value is not UTF-8, or too much of it");
    wipe_emitter(&y->emitter);
    yaml_emitter_delete(&y->emitter);
    char *text = failed ? NULL : strndup((const char *)y->bytes, y->n);
    mem_free_secret(y->bytes, y->n);
    if (!text)
        return failed ? code : err_set(err, KPEER_ENOMEM, "out of memory");
    *out = text;
    *n = y->n;
    return 0;
}
