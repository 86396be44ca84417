// Package sitehook gives locks and commands the site that a client of a pair has chosen. Package client
// sets the functions, whose clients are of the type *client.Client.
package sitehook
