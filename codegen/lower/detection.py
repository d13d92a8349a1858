"""Lower TFLite_Detection_PostProcess, the last operator of SSD detectors."""

from __future__ import annotations

from gossamer.codegen.ir import DETECTION, DetectionOptions, DType, Operator, OperatorError
from gossamer.codegen.lower.calls import Call, Field, Lowered, Struct, lowers_reals


@lowers_reals(DETECTION)
def _detect(operator: Operator) -> Lowered:
    options = operator.options_as(DetectionOptions)
    encodings, scores, anchors = inputs = tuple(operator.input(position) for position in range(3))
    for tensor in (*inputs, *operator.outputs):
        if tensor.dtype is not DType.FLOAT32:
            fix = "convert the model with a current TensorFlow, or end it before this operator with --cut"
            raise OperatorError(operator, f"{tensor.name} is {tensor.dtype.value}, not float32", fix)
    if options.max_classes_per_detection > 1:  # tflite-micro then writes beyond its outputs, or leaves them unwritten
        reason = f"it reports {options.max_classes_per_detection} classes for each box"
        raise OperatorError(operator, reason, "export the detector with max_classes_per_detection=1")
    fields: dict[str, Field] = {
        "anchors": anchors.shape[0],
        "encoding_step": encodings.shape[2],
        "classes": options.num_classes,
        "background": scores.shape[2] - options.num_classes,
        "detections": options.max_detections,
        "per_class": min(options.detections_per_class, options.max_detections) if options.use_regular_nms else 0,
        "least_score": float(options.nms_score_threshold),
        "most_overlap": float(options.nms_iou_threshold),
        **{name: float(getattr(options, name)) for name in ("y_scale", "x_scale", "h_scale", "w_scale")},
    }
    scratch_bytes = 4 * (anchors.shape[0] + 4 * options.max_detections)
    return Call(
        operator, "gs_f32_detect", Struct("gs_f32_detect_t", fields), inputs, (*operator.outputs,), scratch_bytes
    )
