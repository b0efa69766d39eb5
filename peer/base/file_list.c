/* Listing a directory. */
#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/text.h"

/* A negated pattern matches "." and ".." in spite of FNM_PERIOD. */
static int is_child(const struct dirent *entry)
{
    return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

struct file_list file_list(const char *dir, const char *pattern)
{
    struct dirent **found = NULL;
    int count = scandir(dir, &found, is_child, alphasort);
    struct file_list list = {.of = count < 0 ? NULL : calloc((size_t)count + 1, sizeof *list.of)};

    list.error = list.of ? 0 : errno;
    for (int i = 0; i < count; i++) {
        if (!list.error && fnmatch(pattern, found[i]->d_name, FNM_PERIOD | FNM_EXTMATCH) == 0) {
            char *path = strdup(TEXTF("%s/%s", dir, found[i]->d_name));
            if (path)
                list.of[list.count++] = (struct file_entry){.path = path, .name = strrchr(path, '/') + 1};
            else
                list.error = ENOMEM;
        }
        free(found[i]);
    }
    free(found);
    return list;
}

void file_list_fini(struct file_list *list)
{
    while (list->count)
        free(list->of[--list->count].path);
    free(list->of);
    list->of = NULL;
}
