"""Compile models, forests and experiments to C. docs/contributing/extending.md follows a model through the stages."""

from typing import TYPE_CHECKING

from gossamer import older_names as _older_names
from gossamer._lazy import share_lazily

if __name__ == "codegen":  # imported by its older name
    _older_names.stand_in(__name__)
else:
    _older_names.keep_moved(__name__)

if TYPE_CHECKING:  # shared with Gossamer's other packages; not supported API
    from gossamer.codegen._camera.text import Camera, camera_of
    from gossamer.codegen._conversions import conversions
    from gossamer.codegen._esp32s3.cores import Split
    from gossamer.codegen._esp32s3.placement import DATA_RAM_BYTES
    from gossamer.codegen._formats._downloads import refuse_download
    from gossamer.codegen._formats.fixed import Fixed
    from gossamer.codegen._formats.model_file import plain_bytes
    from gossamer.codegen._formats.read import parse_model, read_model
    from gossamer.codegen._formats.write import write as write_tflite
    from gossamer.codegen._formats.write import write_marked
    from gossamer.codegen._inspection import host, oracle, source
    from gossamer.codegen._inspection._judge_limits import clear_unwritten, undefined_results
    from gossamer.codegen._inspection._original import compare_with_original
    from gossamer.codegen._inspection.accuracy import compare_bits, read_arrays, read_samples
    from gossamer.codegen._inspection.accuracy import quantize as quantize_input
    from gossamer.codegen._inspection.check import Outcome as CheckOutcome
    from gossamer.codegen._inspection.check import calls_functions, checked_inputs, judged_bytes, random_inputs
    from gossamer.codegen._inspection.check import check as check_with_oracle
    from gossamer.codegen._inspection.oracle import find_judge
    from gossamer.codegen._inspection.plan_page import program_page
    from gossamer.codegen._label_files import read_labels
    from gossamer.codegen._labels import Classes, detected_classes, find_classes, last_operator
    from gossamer.codegen._literals import c_string, real
    from gossamer.codegen._output import WEIGHTS_SUFFIX, refuse_foreign, write_all
    from gossamer.codegen._package._room import classic_notes, room_warnings
    from gossamer.codegen._package.folder import namesakes, write_package, written_before
    from gossamer.codegen._package.kinds import (
        LIBRARY_HEADERS,
        Contents,
        Package,
        check_package_names,
        package_files,
        title_of,
    )
    from gossamer.codegen._package.sample import choose_sample, has_values
    from gossamer.codegen._passes import cutting, fold, shapes, streaming
    from gossamer.codegen._passes._float_ends import drop_float_ends
    from gossamer.codegen._passes._shape_rules import output_shapes
    from gossamer.codegen._passes.streaming import stream
    from gossamer.codegen._quantization._calibration import Precision
    from gossamer.codegen._quantization._calibration import Wanted as Quantizing
    from gossamer.codegen._quantization._chart import fidelity_section
    from gossamer.codegen._quantization._pins import Pin
    from gossamer.codegen._quantization._quantizer import fitted, to_int8
    from gossamer.codegen._quantization._unsigned import is_unsigned, to_signed
    from gossamer.codegen._quantization._verdict import Verdict
    from gossamer.codegen._quantization.from_job import accuracies, calibration_samples, graph_of
    from gossamer.codegen._quantization.quantize import float_graph, of_bytes, quantize_by_ranges
    from gossamer.codegen._quantization.quantize_file import quantize_on, quantized_samples, real_outputs
    from gossamer.codegen._quantization.quantize_model import measure_ranges
    from gossamer.codegen._tools._generated import keep as keep_generated
    from gossamer.codegen._usage import usage_lines, usage_warnings
    from gossamer.codegen._weights_file import file_name, fingerprint_of
    from gossamer.codegen.export import program_files

share_lazily(globals())
