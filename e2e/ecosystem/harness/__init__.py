"""What the checks share: packages, processes, brokers, and an independent client that checks their output."""
