// Package datakind lets a store accept only the kind of data that its cluster holds: raw keys or
// transactions.
//
// The first write decides the kind. The store asks the scheduler, persists the response, and only
// then proposes the write. Later writes need no scheduler, and neither does a store that already
// has rows, because they reveal the kind. Reads and rejected writes decide nothing.
//
// The raw keyspaces of a transactional cluster are the exception. Package gate admits their writes.
package datakind
