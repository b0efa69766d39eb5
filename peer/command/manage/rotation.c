#include "peer/command/manage/rotation.h"

int rotation_ask(struct call *call, const char *what, json_t *args, struct err *err)
{
    json_auto_t *answer = NULL;
    int code = command_ask(call, what, args, ROTATION_ANSWER_MS, &answer, err);

    return code ? code : command_tell(call, answer, err);
}
