"""Score anomalies and the runs of appliances."""
