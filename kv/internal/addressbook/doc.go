// Package addressbook keeps the addresses of all stores in the data directory of one.
package addressbook
