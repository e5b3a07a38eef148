"""The pages in docs/reference and the admin page's types agree with the binary and the sources."""

import pytest
from harness.node import ROOT
from reference import routes
from reference.pages import generate


@pytest.mark.gate
def test_generated_files_are_up_to_date(node):
    for path, text in generate(node.address).items():
        assert path.read_text(encoding="utf-8") == text, f"{path.relative_to(ROOT)} is out of date: run `make reference`"


@pytest.mark.gate
@pytest.mark.parametrize(
    "arguments",
    ["PATH, get(page)", '&format!("/{name}"), get(page)', '"/", methods', '"/", get(page).post(async || "")', '"/", get(missing)'],
)
def test_unreadable_route_is_an_error(tmp_path, arguments):
    (tmp_path / "mod.rs").write_text(f"fn router() {{\n    Router::new().route({arguments})\n}}\n\n/// A page.\nasync fn page() {{\n}}\n")
    with pytest.raises(ValueError, match="mod.rs: cannot"):
        list(routes.blocks(tmp_path))
