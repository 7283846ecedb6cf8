-- The add passes over a key that has been deleted since its caller's snapshot.

-- step: relaybox_inbox_add, routine 005c8352
