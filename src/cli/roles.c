#include "cli/roles.h"

#include <string.h>

#include "cli/progress.h"

static const struct gm_user_role roles[] = {
    {"trainer", "fine-tune a model on this machine", "init MODEL DATA",
     "pull init train eval generate merge grad verify"},
    {"provider", "rent out this machine while it is idle", "service install --join \"LINE\"",
     "service worker top pause resume finish price account bond payout claim terms"},
    {"buyer", "pay for training on other people's machines", "join \"LINE\"",
     "join init offers submit status explain budget priority share fetch recheck cancel account "
     "verify"},
    {"operator", "pool your machines, or run a market", "up",
     "up key status account broker invite members simulate credit debit settle terms log"},
    {"site", "offer private data for federated learning", "data add NAME TABLE --policy FILE",
     "service worker top data account log"},
    {"tester", "test, benchmark and price hardware", "devices",
     "demo devices selftest bench price"},
};

enum { ROLE_COUNT = sizeof roles / sizeof *roles, NAME_COLUMNS = 10 };

const struct gm_user_role *gm_user_role_find(const char *name)
{
    for (size_t i = 0; i < ROLE_COUNT; i++) {
        if (strcmp(roles[i].name, name) == 0)
            return &roles[i];
    }
    return NULL;
}

void gm_user_role_print(const struct gm_user_role *role, FILE *stream)
{
    (void)fprintf(stream, "%-*s", NAME_COLUMNS, role->name);
    gm_screen_words(stream, NAME_COLUMNS, role->aim);
    (void)fprintf(stream, "\n%*sgradmill %s\n", NAME_COLUMNS + 2, "", role->command);
}

void gm_user_roles_print(FILE *stream)
{
    for (size_t i = 0; i < ROLE_COUNT; i++)
        gm_user_role_print(&roles[i], stream);
}
