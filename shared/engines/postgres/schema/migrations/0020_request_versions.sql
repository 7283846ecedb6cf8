-- The inbox's routines serve the requests of 0.20.0 and later.

-- step: relaybox_inbox_add, routine 019b6e12

-- step: relaybox_schedule_save, routine 6dbdfc12

-- step: relaybox_inbox_cancel, routine f8875823

-- step: relaybox_inbox_get, routine 626a013f
