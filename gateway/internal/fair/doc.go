// Package fair divides a limited resource, such as connections or memory, among applications. It
// needs no list of them and no configured shares. ADR 0074 gives the reasons.
//
// Three rules decide who gets a part of a [Pool]:
//
//  1. An application must leave free a sixteenth of what it holds. Alone it gets 94 %, and two that
//     both want everything get up to 97 % together. So one that needs little finds it at once.
//  2. Of the applications that wait, the one that would hold the least comes first, and those that
//     would hold more leave room for it. The requests of one application wait in order.
//  3. A holder may offer its part, if it can be ended from outside. The pool revokes such parts of
//     the application that holds the most, for one that would still hold less.
//
// [Turns] divide the processors, which cannot be held in this way.
//
// # An example
//
// A pool has 170 connections, and application A leaks them.
//
//	event                                            A    B
//	A gets 160, and further ones are rejected        160  0
//	B opens 9, which were free                       160  9
//	B opens 41 more, and A loses its oldest ones     116  50
//	B asks for all that it can get                   82   82
//
// TestWorkedExample runs this.
package fair
