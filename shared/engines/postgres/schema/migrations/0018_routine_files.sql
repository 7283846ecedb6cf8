-- Each step installs the file of its name from routines/. The digest is of that routine's code.

-- step: relaybox_add, routine 6357beb6

-- step: relaybox_cancel, routine 17bcb72e

-- step: relaybox_inbox_add, routine 3ac13023

-- step: relaybox_inbox_cancel, routine 58e9a39e
