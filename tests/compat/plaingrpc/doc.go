// Package plaingrpc tests a running cluster with nothing but the .proto files. It
// compiles them, builds messages from JSON and calls methods by name, without generated
// code or a client library.
//
// It also queries the reflection and health services, and calls every method once with an
// empty request. A method that is not served must report that at once.
//
// It is a separate module because it needs the .proto compiler. The environment names the
// cluster; the runner in tests/compat starts it.
package plaingrpc
