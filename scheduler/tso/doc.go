// Package tso allocates timestamps: a physical part in milliseconds and a logical counter
// of 18 bits. Every timestamp is larger than all earlier ones, across members and crashes.
//
// An Oracle belongs to one term of one leader and is discarded with it, so it never serves from an
// earlier term's state. It returns only physical times below a durable bound, which it keeps up to
// three seconds ahead of the clock. A new Oracle starts at or above that bound.
//
// A date selects writes by their timestamps, so a term must not begin ahead of the clock. A leader
// that ends its term in order lowers the bound to the present ([Oracle.Release]). After a crash, the
// next leader waits for the bound instead ([Delay]). The order of timestamps depends on neither.
//
// The physical part follows the clock of Options.Env, but never backwards. A scheduler passes
// the time on which its hosts agree, and not its own date. If that clock is set back, the
// physical part stands still and the logical part counts. When the logical part
// overflows, the physical part advances, by at most a millisecond per millisecond.
//
// Leadership is checked between allocating a timestamp and returning it. After an earlier
// check, the term could end and the next leader could return a larger timestamp first.
package tso
