# A motor whose vibration a test sets, and a component that holds up the loop.
shaken:
  id: motor

api:
  actions:
    - action: shake
      variables: { amplitude: int }
      then:
        - lambda: id(motor).amplitude = amplitude;
    - action: stall
      then:
        - lambda: delay(300);
