// Package otherhalf notices a request that has probably selected the wrong half of a keyspace.
//
// A keyspace with both kinds has raw and transactional keys, which are separate. A request
// to the half that the application does not use succeeds, but finds and deletes nothing. The
// commands and the gateway therefore warn if the selected half is empty while the other has keys.
package otherhalf
