-- Each step installs the file of its name from routines/. The digest is of that routine's code.

-- step: relaybox_add, routine 21a86eb7

-- step: relaybox_cancel, routine a4f1bcb7

-- step: relaybox_inbox_add, routine 965feb54

-- step: relaybox_inbox_cancel, routine 62b4bd29
