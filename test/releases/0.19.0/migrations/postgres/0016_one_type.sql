-- `outbox.add` can tell a repeat from a message of another type with the same id. No table or index changes.
-- An empty step keeps its name, because earlier releases look for it in the record. The routines are in routines/.
@@ 2,2
@@ 123,16