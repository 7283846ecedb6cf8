-- The inbox's routines serve the requests of 0.20.0 and later.

-- step: relaybox_inbox_add, routine b70aa3d6

-- step: relaybox_schedule_save, routine 013d9b7e

-- step: relaybox_inbox_cancel, routine 675a6d5c

-- step: relaybox_inbox_get, routine 4a6a3765
