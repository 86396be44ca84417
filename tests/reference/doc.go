// Package reference generates the pages of docs/reference that list what the code defines: commands,
// configuration keys, metrics, HTTP routes and error codes.
//
// Each page has one test, which builds the page from the code and compares it with the file. The
// test also fails for an entry without a description. To change a page, change the description in
// the code, and rewrite the pages:
//
//	go test ./tests/reference -update
package reference
