// Package authority issues the certificates of a test or a small cluster.
//
// An Authority signs. A Dir keeps one authority and its certificates in files:
//
//	authority.key                     the signing key, and the authorities that are trusted
//	pair-ca.pem                       the other site's authorities, which only applications trust
//	NAME/{ca.pem,cert.pem,key.pem}    all that one process needs
//
// The directory of flotilla init has its key in admin/authority.key, and also has certificates
// named HOST/NAME in the folders of its hosts.
//
// The common name of a certificate in a Dir is its Role, so a new certificate needs no change
// to any configuration. Every file is replaced by a rename, and only its owner may read a key.
// A change that was interrupted can be repeated. Rotate, Renew and Retire replace the authority.
package authority
