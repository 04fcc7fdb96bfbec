/* Cuts a template into tokens, with Jinja's whitespace control, trim_blocks and lstrip_blocks. */
#include <errno.h>
#include <math.h>
#include <stdlib.h>

#include "foundations/base/utf8.h"
#include "foundations/text/jinja/syntax.h"

struct lexer {
    struct machine *m;
    const char *begin, *at, *end; /* The source ends with a zero byte, and contains no other. */
    const char *counted;          /* Lines have been counted in m->line up to this position. */
    struct token **last;
};

static void count_lines(struct lexer *x)
{
    for (; x->counted < x->at; x->counted++)
        x->m->line += *x->counted == '\n';
}

static void emit_token(struct lexer *x, enum token_kind kind, struct value value)
{
    *x->last = NEW(x->m, struct token, .kind = kind, .line = x->m->line, .value = value);
    x->last = &(*x->last)->next;
}

static bool skip_if_matches(struct lexer *x, const char *text)
{
    size_t size = strlen(text);
    bool found = strncmp(x->at, text, size) == 0;
    x->at += found ? size : 0;
    return found;
}

static void skip_space(struct lexer *x)
{
    x->at = gm_jj_strip(x->m, SPAN(x->at, x->end - x->at), NOTHING, LEFT).text;
}

/* Skips "}}", "%}" or "#}" with the whitespace that goes with it. */
static bool skip_tag_close(struct lexer *x, char first)
{
    int control = *x->at == '-' || (*x->at == '+' && first != '}') ? *x->at : 0;
    const char *close = x->at + (control != 0);
    if (close[0] != first || close[1] != '}')
        return false;
    x->at = close + 2;
    if (control == '-')
        skip_space(x);
    else if (control == 0 && first != '}')
        skip_if_matches(x, "\n");
    return true;
}

/* Emits the text up to a tag, and goes past the tag's opening. */
static void lex_text(struct lexer *x, const char *tag)
{
    struct value text = SPAN(x->at, tag - x->at);
    if (tag[2] == '-') {
        text = gm_jj_strip(x->m, text, NOTHING, RIGHT);
    } else if (tag[2] != '+' && tag[1] != '{') {
        const char *line = x->at + gm_jj_strip(x->m, text, NOTHING, RIGHT).size;
        for (const char *c = line; c < tag; c++)
            line = *c == '\n' ? c + 1 : line;
        if (line == x->begin || line[-1] == '\n')
            text = SPAN(x->at, line - x->at);
    }
    if (text.size > 0)
        emit_token(x, T_TEXT, text);
    x->at = tag + 2 + (tag[2] == '-' || tag[2] == '+');
    count_lines(x);
}

static uint32_t lex_escape_digits(struct lexer *x, unsigned base, int least, int most)
{
    static const char digits[] = "0123456789abcdef";
    uint32_t code = 0;
    int count = 0;
    for (; count < most; count++, x->at++) {
        const char *digit = memchr(digits, *x->at >= 'A' ? *x->at | 32 : *x->at, base);
        if (!digit)
            break;
        code = code * base + (uint32_t)(digit - digits);
    }
    if (count < least || code > 0x10ffff)
        gm_jj_raise(x->m, "a string has an invalid escape");
    if (code >= 0xd800 && code <= 0xdfff)
        gm_jj_refuse(x->m, "a surrogate in a string");
    return code;
}

static void lex_escape(struct lexer *x)
{
    static const char letters[] = "abfnrtv\\'\"", meanings[] = "\a\b\f\n\r\t\v\\'\"";
    const char *known = memchr(letters, *x->at, sizeof letters - 1);
    if (known) {
        gm_jj_put_bytes(x->m, &meanings[known - letters], 1);
        x->at++;
    } else if (*x->at >= '0' && *x->at <= '7') {
        gm_jj_put_char(x->m, lex_escape_digits(x, 8, 1, 3));
    } else if (skip_if_matches(x, "x") || skip_if_matches(x, "u") || skip_if_matches(x, "U")) {
        int digits = x->at[-1] == 'x' ? 2 : x->at[-1] == 'u' ? 4 : 8;
        gm_jj_put_char(x->m, lex_escape_digits(x, 16, digits, digits));
    } else if (*x->at == 'N' || (uint8_t)*x->at >= 0x80) {
        gm_jj_refuse(x->m, "a backslash before N or a character outside ASCII");
    } else if (!skip_if_matches(x, "\n")) {
        gm_jj_puts(x->m, "\\");
    }
}

static void lex_string(struct lexer *x)
{
    size_t mark = gm_jj_stack_mark(x->m);
    for (char quote = *x->at++; *x->at != quote;) {
        if (x->at == x->end)
            gm_jj_raise(x->m, "a string is not closed");
        if (skip_if_matches(x, "\\"))
            lex_escape(x);
        else
            gm_jj_put_bytes(x->m, x->at++, 1);
    }
    x->at++;
    emit_token(x, T_LITERAL, gm_jj_stack_take(x->m, mark, STRING));
}

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static bool is_name_part(char c)
{
    return c == '_' || is_digit(c) || ((c | 32) >= 'a' && (c | 32) <= 'z');
}

static void lex_number(struct lexer *x)
{
    char *end;
    errno = 0;
    struct value number = INT_OF(strtoll(x->at, &end, 10));
    bool fraction = *end == '.' && is_digit(end[1]);
    /* After a dot there is no fraction: a.0.1 is two subscripts. */
    if (x->at[-1] != '.' && (fraction || (*end | 32) == 'e')) {
        char *real_end;
        double real = strtod(x->at, &real_end);
        number = real_end > end ? FLOAT_OF(real) : number;
        end = real_end;
    }
    bool odd =
        number.kind == FLOAT ? isinf(number.real) : errno || (*x->at == '0' && number.integer);
    if (odd || *end == '_' || (*x->at == '0' && *end && strchr("bBoOxX", *end)))
        gm_jj_refuse(x->m, "a number that is not plain decimal or exceeds 64 bits");
    x->at = end;
    emit_token(x, T_LITERAL, number);
}

/* Emits an operator or bracket, and returns the change in the bracket depth. */
static int lex_operator(struct lexer *x)
{
    const char *sign = x->at;
    if ((uint8_t)*sign >= 0x80)
        gm_jj_refuse(x->m, "a name outside ASCII");
    if (!strchr("+-/*%~[](){}=<>.:|,!", *sign))
        gm_jj_raise(x->m, "unexpected character '%c'", *sign);
    bool pair =
        (strchr("=!<>", *sign) && sign[1] == '=') || (strchr("*/", *sign) && sign[1] == *sign);
    x->at += 1 + pair;
    emit_token(x, T_SIGN, SPAN(sign, 1 + pair));
    return strchr("([{", *sign) ? 1 : strchr(")]}", *sign) ? -1 : 0;
}

static void lex_tag(struct lexer *x, bool statement)
{
    emit_token(x, T_SIGN, statement ? TEXT("{%") : TEXT("{{"));
    for (int open = 0;;) {
        skip_space(x);
        count_lines(x);
        const char *start = x->at;
        if (start == x->end)
            gm_jj_raise(x->m, "a tag is not closed");
        if (open <= 0 && skip_tag_close(x, statement ? '%' : '}'))
            break;
        if (is_digit(*start)) {
            lex_number(x);
        } else if (*start == '"' || *start == '\'') {
            lex_string(x);
        } else if (is_name_part(*start)) {
            while (is_name_part(*x->at))
                x->at++;
            emit_token(x, T_NAME, SPAN(start, x->at - start));
        } else {
            open += lex_operator(x);
        }
    }
    emit_token(x, T_SIGN, statement ? TEXT("%}") : TEXT("}}"));
}

/* If the statement that was just opened consists of only `word`, skips it and returns true. */
static bool skip_lone_word(struct lexer *x, const char *word)
{
    struct lexer ahead = *x;
    skip_space(&ahead);
    if (!skip_if_matches(&ahead, word))
        return false;
    skip_space(&ahead);
    const char *close = ahead.at;
    if (!skip_tag_close(&ahead, '%'))
        return false;
    x->at = close;
    return true;
}

/* Returns the next "{" that is followed by one of the characters in `seconds`, or NULL. */
static const char *find_tag(const char *at, const char *seconds)
{
    while ((at = strchr(at, '{')) && !(at[1] && strchr(seconds, at[1])))
        at++;
    return at;
}

static void lex_raw(struct lexer *x)
{
    if (*x->at == '+')
        gm_jj_raise(x->m, "a raw tag cannot end with +");
    if (!skip_if_matches(x, "%}")) /* trim_blocks does not apply here */
        skip_tag_close(x, '%');
    for (const char *tag = x->at; (tag = find_tag(tag, "%")); tag++) {
        struct lexer ahead = *x;
        ahead.at = tag + 2 + (tag[2] == '-' || tag[2] == '+');
        if (skip_lone_word(&ahead, "endraw")) {
            lex_text(x, tag);
            x->at = ahead.at;
            skip_tag_close(x, '%');
            return;
        }
    }
    gm_jj_raise(x->m, "a raw block is not closed");
}

static void lex_comment(struct lexer *x)
{
    for (; !skip_tag_close(x, '#'); x->at++)
        if (x->at == x->end)
            gm_jj_raise(x->m, "a comment is not closed");
}

/* Returns a copy of the source in which every line break is "\n", without a trailing one. */
static struct value normalize_newlines(struct machine *m, struct gm_bytes source)
{
    if (!gm_utf8_valid(source))
        gm_jj_raise(m, "the template is not valid UTF-8");
    char *text = gm_jj_alloc(m, source.size_bytes + 1);
    size_t size = 0;
    for (size_t i = 0; i < source.size_bytes; i++) {
        if (source.data[i] == '\0')
            gm_jj_refuse(m, "a zero byte in a template");
        if (source.data[i] != '\n' || i == 0 || source.data[i - 1] != '\r')
            text[size++] = source.data[i] == '\r' ? '\n' : (char)source.data[i];
    }
    size -= size > 0 && text[size - 1] == '\n';
    text[size] = '\0';
    return SPAN(text, size);
}

const struct token *gm_jj_lex(struct machine *m, struct gm_bytes source)
{
    struct value text = normalize_newlines(m, source);
    struct token *first = NULL;
    struct lexer x = {m, text.text, text.text, text.text + text.size, text.text, &first};
    m->line = 1;
    for (const char *tag; (tag = find_tag(x.at, "{%#"));) {
        lex_text(&x, tag);
        if (tag[1] == '#')
            lex_comment(&x);
        else if (tag[1] == '%' && skip_lone_word(&x, "raw"))
            lex_raw(&x);
        else
            lex_tag(&x, tag[1] == '%');
    }
    if (x.at < x.end)
        emit_token(&x, T_TEXT, SPAN(x.at, x.end - x.at));
    emit_token(&x, T_END, TEXT("the end of the template"));
    return first;
}
