"""Write random forests of classes as assembly for the ESP32-S3, where features are whole numbers."""
