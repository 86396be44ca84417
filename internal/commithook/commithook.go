package commithook

// After makes a *Tx of package kv/client commit above a timestamp that the scheduler has allocated
// a moment ago, instead of asking for a new one. The commit may then be ordered before
// commits of other keys that have succeeded since that timestamp. Package kv/client sets this variable.
var After func(tx any, timestamp uint64)
