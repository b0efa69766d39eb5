/* Three values that a shell could split, and commands that are right. */
void report(struct err *err, const char *path)
{
    err_hint(err, "%s is open to all: `sudo chmod 600 %s`", path, path);
    err_hint(err, "`sudo chmod 600 %.60s`", HINT_WORD(path));
    printf("to restore it:\n  sudo kpeer restore %s\n", path);
    err_hint(err, "%.*s: `sudo chmod %d %s%s`", 9, path, 600, *path ? "-R " : "", HINT_WORD(path));
}
