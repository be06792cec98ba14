"""Detection of JavaScript and TypeScript services on Node.js."""
