"""Cost reports, advice on savings, and the exchange of usage records with peers."""
