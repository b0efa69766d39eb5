/*
 * The register of `kpeer users`. It is part of the cluster's settings, which every member stores and no
 * restore reverts: one line "user.NAME=ID" for each user, whose ServiceAccount is NAME.ID. The ID is random,
 * so the objects of a removed user never apply to a later one of the same name.
 */
#ifndef KPEER_BASE_USERS_H
#define KPEER_BASE_USERS_H

#define USERS_NAMESPACE "kpeer-users"
#define USERS_PREFIX    "user."
#define USERS_REGISTER  USERS_PREFIX "_register" /* distinguishes an empty register from a missing one */
#define USERS_ID_DIGITS 8

#endif
