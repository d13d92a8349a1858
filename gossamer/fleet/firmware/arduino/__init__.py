"""Write a fleet as a library for the Arduino IDE, arduino-cli and PlatformIO (docs/start/arduino.md)."""
