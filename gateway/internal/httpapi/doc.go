// Package httpapi serves the gateway over HTTP. openapi.yaml describes the routes.
//
// The package only translates between HTTP and the messages of gatewaypb; package core validates
// and runs them. It rejects what it does not understand, such as a misspelled field or a malformed
// If-Match, because ignoring a part of a write would make it another write.
//
// In JSON a string always stands for its own UTF-8, and other bytes are {"base64": "..."}. The
// commands' notation would make every program escape text that begins with "hex:" or "text:".
package httpapi
