# Settings of the documentation site. scripts/docs.py appends the navigation.
site_name: Gossamer
site_description: A firmware toolchain and digital twin for decentralized federated learning on the ESP32-S3
docs_dir: source
site_dir: site
use_directory_urls: false # so that the pages also open without a server
extra_css: [docs.css]
validation:
  invalid_links: true
  invalid_link_anchors: true
theme:
  font: false # load nothing from other hosts
  features: [navigation.footer, navigation.sections, navigation.tabs, search.highlight]
  palette:
    - { media: "(prefers-color-scheme: light)", scheme: default, toggle: { icon: lucide/sun, name: Switch to dark mode } }
    - { media: "(prefers-color-scheme: dark)", scheme: slate, toggle: { icon: lucide/moon, name: Switch to light mode } }
markdown_extensions: # as close to a git host's rendering as possible
  - tables
  - pymdownx.highlight
  - pymdownx.superfences: { relaxed_headers: true } # words may follow the language
  - pymdownx.betterem: { smart_enable: all } # a*b*c is a product
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } } # the anchors of GitHub
plugins:
  search: {}
  redirects:
    redirect_maps: # the addresses that pages had in earlier releases
      docs/adding-a-policy.md: docs/experiments/rules.md#adding-a-policy
      docs/anomalies.md: docs/fleets/fleet-examples.md#anomalies-without-labels
      docs/architectures.md: docs/experiments/tasks.md#architectures
      docs/backbones.md: docs/fleets/front-ends.md#backbones-as-feature-extractors
      docs/boards.md: docs/hardware/boards.md
      docs/built-in-rules.md: docs/experiments/rules.md#built-in-rules
      docs/camera-ram.md: docs/models/camera.md#camera-models-in-the-chips-own-ram
      docs/camera.md: docs/models/camera.md
      docs/choosing.md: docs/experiments/methods.md#what-to-choose
      docs/ci.md: docs/start/ci.md
      docs/clusters.md: docs/hardware/clusters.md
      docs/codegen.md: docs/models/codegen.md
      docs/compiler.md: docs/contributing/extending.md#other-changes
      docs/cycles.md: docs/models/cycles.md
      docs/data.md: docs/experiments/data.md
      docs/design.md: docs/contributing/design.md
      docs/detection.md: docs/experiments/tasks.md#object-detection
      docs/emulation.md: docs/hardware/emulation.md
      docs/esp-emu.md: docs/hardware/emulation.md#boards-in-espressifs-emulator
      docs/esp-idf.md: docs/hardware/esp-idf.md
      docs/esphome.md: docs/fleets/esphome.md
      docs/experiment.md: docs/experiments/experiment.md
      docs/extending.md: docs/contributing/extending.md
      docs/faults.md: docs/experiments/faults.md
      docs/fit.md: docs/models/fit.md
      docs/fleet-asking.md: docs/fleets/fleet-tuning.md#asking-when-unsure
      docs/fleet-examples.md: docs/fleets/fleet-examples.md
      docs/fleet-releases.md: docs/fleets/fleet-updating.md#updates-over-the-air
      docs/fleet-replay.md: docs/fleets/fleet-watching.md#replaying-a-fleet
      docs/fleet-tuning.md: docs/fleets/fleet-tuning.md
      docs/fleet-updating.md: docs/fleets/fleet-updating.md
      docs/fleet-watching.md: docs/fleets/fleet-watching.md
      docs/fleet-weights.md: docs/fleets/fleet-tuning.md#starting-a-fleet-from-trained-weights
      docs/fleets.md: docs/fleets/fleets.md
      docs/fleets/applications.md: docs/fleets/devices.md
      docs/fleets/simulating.md: docs/fleets/fleet-tuning.md
      docs/forest-speed.md: docs/results/speed.md#size-and-speed-of-forests
      docs/forests.md: docs/models/forests.md
      docs/free-running.md: docs/experiments/faults.md#free-running-nodes
      docs/front-ends.md: docs/fleets/front-ends.md
      docs/glossary.md: docs/reference/glossary.md
      docs/graphs.md: docs/experiments/faults.md#graphs
      docs/hardware/virtual-time.md: docs/hardware/emulation.md#virtual-time
      docs/hil.md: docs/hardware/boards.md#boards-on-a-bench
      docs/installing.md: docs/start/installing.md
      docs/kernel-speed.md: docs/results/speed.md#speed-of-the-convolution-kernels
      docs/live.md: docs/experiments/experiment.md#reports-and-the-live-page
      docs/methods.md: docs/experiments/methods.md
      docs/metrics.md: docs/experiments/studies.md#metrics-of-your-own
      docs/mixed-boards.md: docs/hardware/profiles.md#frugal-nodes-and-mixed-boards
      docs/mqtt.md: docs/hardware/clusters.md#mqtt-and-link-delays
      docs/negative-results.md: docs/contributing/design.md
      docs/onnx.md: docs/models/onnx.md
      docs/operator-speed.md: docs/reference/operators.md#on-the-vector-unit
      docs/operators.md: docs/reference/operators.md
      docs/profiles.md: docs/hardware/profiles.md
      docs/published-claims.md: docs/results/claims.md
      docs/python.md: docs/experiments/python.md
      docs/pytorch.md: docs/models/onnx.md#pytorch
      docs/radio.md: docs/experiments/faults.md#a-shared-radio
      docs/reference/editors.md: docs/start/installing.md#editor-support
      docs/renode.md: docs/hardware/emulation.md#renode
      docs/rules.md: docs/experiments/rules.md
      docs/senses.md: docs/results/senses.md
      docs/sound.md: docs/models/camera.md#audio-models-and-wake-words
      docs/speed.md: docs/results/speed.md
      docs/starters.md: docs/fleets/starters.md
      docs/status.md: docs/results/status.md
      docs/studies.md: docs/experiments/studies.md
      docs/tasks.md: docs/experiments/tasks.md
      docs/test-data.md: docs/contributing/extending.md#test-data-outside-the-repository
      docs/timing.md: docs/results/speed.md#instructions-per-round
      docs/traces.md: docs/fleets/traces.md
      docs/tutorials/deploy-a-model.md: docs/start/deploy-a-model.md
      docs/tutorials/teach-boards.md: docs/start/teach-boards.md
      docs/tutorials/test-an-algorithm.md: docs/start/test-an-algorithm.md
      docs/unknown.md: docs/fleets/fleet-examples.md#unknown-events-and-false-alarms
      docs/weights-file.md: docs/models/codegen.md#weights-in-a-file-or-a-flash-partition
