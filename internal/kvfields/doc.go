// Package kvfields adds what copying data needs to TiKV's scans and batch puts:
//   - A raw scan can return each pair's time to live, for which TiKV needs a call for each key.
//   - A raw batch put can name the times at which its pairs expire, so that a copy is exact.
//   - A scan can limit the bytes of its response, so that large values do not exhaust the client.
//   - Any request can ask to see all keyspaces, and can name the keyspace that it was meant for.
//   - A scan can ask the store to verify what it has read, so that damage cannot shorten a copy.
//     The response to a transactional one also reports later deletions of ranges.
//
// These travel in unknown fields, with numbers far above kvproto's. TiKV and stores of earlier
// releases ignore them.
package kvfields
