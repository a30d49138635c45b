"""The verbs `cluster`, `node` and `vm`: they turn machines into nodes, and upgrade, replace and rescue them."""
