/* `kpeer config set` and `kpeer config unset`. */
#ifndef KPEER_CONFIG_SET_H
#define KPEER_CONFIG_SET_H

#include "peer/command/command.h"

int config_set_command(struct call *call, struct err *err);

#endif
