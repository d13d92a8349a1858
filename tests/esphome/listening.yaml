# A package for host.yaml, for a board whose input is the microphone.
api:
  actions:
    - action: play_and_stop
      variables: { path: string, after_ms: int }
      then:
        - lambda: id(mic).play(path);
        - delay: !lambda return after_ms;
        - gossamer.stop_listening:
        - &show
          if:
            condition:
              gossamer.is_listening:
            then:
              - lambda: 'id(listening).publish_state(id(mic).is_running() ? "listens" : "has no microphone");'
            else:
              - lambda: 'id(listening).publish_state(id(mic).is_stopped() ? "stopped" : "keeps the microphone");'
    - action: start_listening
      then:
        - gossamer.start_listening:
        - *show
