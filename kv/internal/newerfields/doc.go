// Package newerfields reads and sets the fields of requests that are newer than the generated code.
//
// Such a field arrives among the unknown fields of its message. Ignoring one that changes what is
// asked would serve another request than the client meant, so the server and its gate look for them.
package newerfields
