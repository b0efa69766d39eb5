#include "protocol/base/typed.h"

#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/base/utf8.h"

#define NOT_UTF8 0xfffd
#define MARK     0xfeff /* the byte order mark; it cannot be seen */

/* The rest of a text. */
struct input {
    const uint8_t *at;
    size_t left;
};

static uint32_t next_char(struct input *in)
{
    uint32_t c = NOT_UTF8;
    size_t n = utf8_get(in->at, in->left, &c);
    in->at += n ? n : 1;
    in->left -= n ? n : 1;
    return c;
}

/* Characters that people type or paste for an ASCII one, mostly without seeing it. */
static const struct {
    uint32_t first, last;
    char plain; /* 0: it cannot be seen */
} signs[] = {
    {0x00a0, 0x00a0, ' '},  {0x1680, 0x1680, ' '},  {0x2000, 0x200a, ' '}, {0x202f, 0x202f, ' '},
    {0x205f, 0x205f, ' '},  {0x3000, 0x3000, ' '},  {0x00ad, 0x00ad, 0},   {0x200b, 0x200f, 0},
    {0x202a, 0x202e, 0},    {0x2060, 0x206f, 0},    {MARK, MARK, 0},       {0x2010, 0x2015, '-'},
    {0x2212, 0x2212, '-'},  {0xfe58, 0xfe58, '-'},  {0xfe63, 0xfe63, '-'}, {0x2018, 0x201b, '\''},
    {0x2032, 0x2032, '\''}, {0x2039, 0x203a, '\''}, {0x00ab, 0x00ab, '"'}, {0x00bb, 0x00bb, '"'},
    {0x201c, 0x201f, '"'},  {0x2033, 0x2033, '"'},  {0x300c, 0x300f, '"'}, {0x3001, 0x3001, ','},
    {0xff64, 0xff64, ','},  {0x3002, 0x3002, '.'},  {0xff61, 0xff61, '.'}, {0x180e, 0x180e, 0},
    {0x2024, 0x2024, '.'},  {0x2043, 0x2043, '-'},  {0x2044, 0x2044, '/'}, {0x2215, 0x2215, '/'},
    {0x2236, 0x2236, ':'},  {0x2800, 0x2800, ' '},  {0x3164, 0x3164, ' '}, {0xa789, 0xa789, ':'},
    {0xfe00, 0xfe0f, 0},    {0xfe13, 0xfe13, ':'},  {0xfe50, 0xfe50, ','}, {0xfe52, 0xfe52, '.'},
    {0xfe54, 0xfe54, ';'},  {0xfe55, 0xfe55, ':'},  {0xfe66, 0xfe66, '='},
};

/* The ASCII character that a person meant by this one; 0: nothing, it cannot be seen; else itself. */
static uint32_t plain_character(uint32_t c)
{
    if (c < 0x80)
        return c == '\t' ? ' ' : c;
    if (c >= 0xff01 && c <= 0xff5e)
        return c - 0xff01 + '!'; /* the full-width forms of ASCII stand in its order */
    for (size_t i = 0; i < COUNT_OF(signs); i++)
        if (c >= signs[i].first && c <= signs[i].last)
            return (uint8_t)signs[i].plain;
    return c;
}

/* No sign becomes longer, so that it can be done in place. */
void typed_plain(char *text)
{
    struct input in = {(const uint8_t *)text, strlen(text)};
    char *to = text;
    while (in.left) {
        const uint8_t *from = in.at;
        uint32_t c = next_char(&in);
        size_t n = (size_t)(in.at - from);
        if (c == NOT_UTF8)
            memmove(to, from, n);
        else
            n = plain_character(c) ? utf8_put(plain_character(c), to) : 0;
        to += n;
    }
    *to = '\0';
}

/* Leaves `n` bytes from `from` on. */
static void keep_bytes(char *text, const char *from, size_t n)
{
    memmove(text, from, n);
    text[n] = '\0';
}

/* Cuts what is blank or cannot be seen at both ends. Returns the plain forms of the first and the last
 * character, and how long these are. */
static void trim_text(char *text, uint32_t edge[static 2], size_t bytes[static 2])
{
    struct input in = {(const uint8_t *)text, strlen(text)};
    const char *start = NULL, *end = text;
    while (in.left) {
        const char *from = (const char *)in.at;
        uint32_t c = plain_character(next_char(&in));
        if (!c || c == ' ' || c == '\n' || c == '\r')
            continue;
        end = (const char *)in.at;
        if (!start) {
            start = from;
            edge[0] = c;
            bytes[0] = (size_t)(end - from);
        }
        edge[1] = c;
        bytes[1] = (size_t)(end - from);
    }
    keep_bytes(text, start ? start : text, start ? (size_t)(end - start) : 0);
}

void typed_trim(char *text)
{
    uint32_t edge[2] = {0, 0};
    size_t bytes[2] = {0, 0}, n;
    trim_text(text, edge, bytes);
    n = strlen(text);
    if (edge[0] != edge[1] || (edge[0] != '"' && edge[0] != '\'') || n < bytes[0] + bytes[1])
        return;
    keep_bytes(text, text + bytes[0], n - bytes[0] - bytes[1]);
    trim_text(text, edge, bytes);
}

void typed_value(char *text)
{
    typed_plain(text);
    typed_trim(text);
}

bool typed_foreign(const char *text, char out[static TYPED_SIGN_BYTES])
{
    struct input in = {(const uint8_t *)text, strlen(text)};
    while (in.left) {
        const char *from = (const char *)in.at;
        uint32_t c = next_char(&in);
        if (c < 0x80)
            continue;
        if (c == NOT_UTF8)
            snprintf(out, TYPED_SIGN_BYTES, "a character that is not UTF-8");
        else
            snprintf(out, TYPED_SIGN_BYTES, "\"%.*s\" (U+%04X)", (int)((const char *)in.at - from), from, c);
        return true;
    }
    return false;
}
