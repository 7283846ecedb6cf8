@@ 1,17
SELECT format('%s belongs to the role %I, which could use this object to run code as %I. If you trust that role, run the migration as that role, or run GRANT %2$I TO %3$I, which passes on all its rights. Drop the object only if no migration of yours created it, because it may hold your messages.',
@@ 19,1578