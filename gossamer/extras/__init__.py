"""Frozen features, which are maintained but not extended.

`speech` trains speech models, `typed` turns typed commands into prototypes, `backbones` converts pretrained models,
`browser` runs a fleet in a browser, and `esphome` exports a model for ESPHome. The packages that run experiments import
none of them, and `gossamer.fleet` imports only `typed`.
"""
