/* A stand-in for the GPU counters of Windows, which Wine lacks. It follows Microsoft's description
   of PdhGetFormattedCounterArray: a call with too little room gives the size that is needed, the
   names lie in the same buffer, and a rate has no value before the second collection.

   The variable GM_FAKE_PDH holds the counts, as words of the form m:INSTANCE=BYTES for memory,
   w:INSTANCE=BYTES for that of a whole GPU, and l:INSTANCE=PERCENT for load. */
#include <stdlib.h>
#include <wchar.h>

#include <windows.h>

#define EXPORT __declspec(dllexport) LONG WINAPI

enum { TEXT_CHARS = 16384, MORE_DATA = (int)0x800007D2, NOTHING = (int)0x800007D5 };
enum { INVALID_DATA = (int)0xC0000BC6, NO_COUNTER = (int)0xC0000BB9, FORMAT_LARGE = 0x400 };

struct item {
    wchar_t *name;
    DWORD status;
    LONGLONG value;
};

struct counter {
    struct query *query;
    wchar_t kind;
};

struct query {
    int collections;
    wchar_t text[TEXT_CHARS];
    struct counter memory, load, whole;
};

EXPORT PdhOpenQueryW(const wchar_t *source, DWORD_PTR user, struct query **out);
EXPORT PdhAddEnglishCounterW(struct query *query, const wchar_t *path, DWORD_PTR user,
                             struct counter **out);
EXPORT PdhCollectQueryData(struct query *query);
EXPORT PdhGetFormattedCounterArrayW(struct counter *counter, DWORD format, DWORD *size_bytes,
                                    DWORD *count, struct item *items);
EXPORT PdhCloseQuery(struct query *query);

EXPORT PdhOpenQueryW(const wchar_t *source, DWORD_PTR user, struct query **out)
{
    struct query *query = *out = calloc(1, sizeof *query);
    (void)source, (void)user;
    query->memory = (struct counter){query, L'm'};
    query->whole = (struct counter){query, L'w'};
    query->load = (struct counter){query, L'l'};
    return 0;
}

EXPORT PdhAddEnglishCounterW(struct query *query, const wchar_t *path, DWORD_PTR user,
                             struct counter **out)
{
    (void)user;
    *out = wcscmp(path, L"\\GPU Process Memory(*)\\Local Usage") == 0       ? &query->memory
           : wcscmp(path, L"\\GPU Adapter Memory(*)\\Dedicated Usage") == 0 ? &query->whole
           : wcscmp(path, L"\\GPU Engine(*)\\Utilization Percentage") == 0  ? &query->load
                                                                            : NULL;
    return *out != NULL ? 0 : NO_COUNTER;
}

EXPORT PdhCollectQueryData(struct query *query)
{
    query->collections++;
    return GetEnvironmentVariableW(L"GM_FAKE_PDH", query->text, TEXT_CHARS) > 0 ? 0 : NOTHING;
}

EXPORT PdhGetFormattedCounterArrayW(struct counter *counter, DWORD format, DWORD *size_bytes,
                                    DWORD *count, struct item *items)
{
    const wchar_t mark[] = {counter->kind, L':', L'\0'}, *text = counter->query->text;
    DWORD found = 0;
    if (format != FORMAT_LARGE || (counter->kind == L'l' && counter->query->collections < 2))
        return INVALID_DATA;
    for (const wchar_t *at = text; (at = wcsstr(at, mark)) != NULL; at++)
        found++;
    const DWORD needed_bytes = found * sizeof *items + (wcslen(text) + 1) * sizeof *text;
    const int fits = *size_bytes >= needed_bytes;
    *size_bytes = needed_bytes;
    *count = found;
    if (!fits)
        return MORE_DATA;
    wchar_t *at = memcpy(items + found, text, (wcslen(text) + 1) * sizeof *text);
    for (DWORD i = 0; i < found; i++) {
        items[i] = (struct item){.name = wcsstr(at, mark) + 2};
        at = wcschr(items[i].name, L'=');
        *at = L'\0';
        items[i].value = wcstoll(at + 1, &at, 10);
    }
    return 0;
}

EXPORT PdhCloseQuery(struct query *query)
{
    free(query);
    return 0;
}
