/* Three hints with wrong marks, and a correct one. */
static const char *const hints[] = {
    "then: sudo kpeer up",
    "`sudo kpeer up` --expect 3",
    "`echo $(uname -r`)",
    "then: `sudo kpeer up --expect 3`",
};
