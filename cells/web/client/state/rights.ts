// What the signed-in user may do. The server decides; the client only hides what it would refuse.

import { computed } from "@preact/signals";
import { session } from "./http";
import { user } from "./users";

const me = computed(() => user(session.value?.user.id ?? "") ?? session.value?.user);

/** Whether the user is an administrator or an owner. */
export const isAdmin = computed(() => Boolean(me.value?.is_admin));
export const isOwner = computed(() => Boolean(me.value?.is_owner));
