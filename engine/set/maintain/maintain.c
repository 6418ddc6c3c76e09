/*
 * maintain.c - starts and stops the keeper, the thinner and the evictor.
 */
#include "engine/set/maintain/maintain_priv.h"

#include <stdlib.h>

enum err maintain_open(struct set *s)
{
    struct maintenance *m = s->maintenance = calloc(1, sizeof *m);

    if (m == NULL || (m->keeper_txn = txn_new(s, 1)) == NULL || (m->evictor_txn = txn_new(s, 2)) == NULL)
        return ERR_NO_MEMORY;
    txn_account_of(m->keeper_txn)->role = ACCOUNT_KEEPER;
    txn_account_of(m->evictor_txn)->role = ACCOUNT_EVICTOR;
    atomic_init(&m->expire_enabled, true);
    m->compact = compact_state_new();
    return OK;
}

void maintain_start(struct set *s)
{
    check(background_start(&s->maintenance->keeper, "set-keeper", keeper_run, s) == OK);
    check(background_start(&s->maintenance->thinner, "set-thinner", thinner_run, s) == OK);
    check(background_start(&cache_of(s)->maxdata.evictor, "set-evictor", evictor_run, s) == OK);
}

void maintain_close(struct set *s)
{
    struct maintenance *m = s->maintenance;

    if (m == NULL)
        return;
    background_stop(&m->keeper);
    background_stop(&m->thinner);
    background_stop(&cache_of(s)->maxdata.evictor);
    txn_free(m->keeper_txn);
    txn_free(m->evictor_txn);
    free(m->compact);
    free(m);
}

void set_on_fields(struct set *s, set_expire_fields *expire)
{
    s->maintenance->expire_fields = expire;
}

void set_expire_enable(struct set *s, bool enable)
{
    atomic_store(&s->maintenance->expire_enabled, enable);
}
