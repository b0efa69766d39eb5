#include "protocol/node/joining/image_name.h"

#include <stddef.h>
#include <string.h>

#include "protocol/base/mem.h"

/* What follows is a version: of digits, or the release's name. */
static const char *const systems[] = {"ubuntu", "debian",  "raspbian",  "armbian",  "dietpi",     "kali",
                                      "linux",  "vagrant", "localhost", "cloudimg", "raspberrypi"};
static const char *const releases[] = {"bullseye", "bookworm", "trixie", "forky",    "focal",
                                       "jammy",    "noble",    "plucky", "questing", "resolute"};

/* What follows is a model, which has a digit in it: Armbian and the makers' images name a host after its
 * board.
 */
static const char *const boards[] = {
    "orangepi", "bananapi", "nanopi", "nanopc",     "odroid", "rock",       "rockpi",     "pine",
    "quartz",   "khadas",   "jetson", "beaglebone", "radxa",  "visionfive", "cubieboard", "tinkerboard"};

static bool is_release(const char *word, size_t n)
{
    for (size_t i = 0; i < COUNT_OF(releases); i++)
        if (strlen(releases[i]) == n && strncmp(releases[i], word, n) == 0)
            return true;
    return false;
}

/* "-22.04" and "2204" alike; the name is cut at its first dot before. */
static bool is_version(const char *rest, size_t n)
{
    size_t digits = 0;
    if (n > 0 && *rest == '-') {
        rest++;
        n--;
    }
    while (digits < n && rest[digits] >= '0' && rest[digits] <= '9')
        digits++;
    return digits == n || is_release(rest, n);
}

static bool is_model(const char *rest, size_t n)
{
    size_t letters = strcspn(rest, "0123456789");
    return n == 0 || (letters < n && letters < (*rest == '-' ? 6 : 5)); /* "-r5s", "xu4", "zero2" */
}

/* Whether the label is one of the words and something that fits behind it. */
static bool begins_with(const char *label, size_t n, const char *const *words, size_t count,
                        bool (*fits)(const char *rest, size_t n))
{
    for (size_t i = 0; i < count; i++) {
        size_t word = strlen(words[i]);
        if (n >= word && strncmp(label, words[i], word) == 0 && fits(label + word, n - word))
            return true;
    }
    return false;
}

bool image_name_is(const char *name)
{
    size_t n = strcspn(name, ".");
    return n > 0 && (begins_with(name, n, systems, COUNT_OF(systems), is_version) ||
                     begins_with(name, n, boards, COUNT_OF(boards), is_model) || is_release(name, n));
}

bool image_name_is_none(const char *name)
{
    return strcmp(name, "localhost") == 0 || strncmp(name, "localhost.", 10) == 0;
}
