"""What programs may call in the Python module hearsay, as text: to record it and to compare with it."""
import dataclasses
import inspect
import re

PROTOCOLS = ("__enter__", "__exit__", "__iter__", "__aenter__", "__aexit__", "__aiter__")


def plain(function):
    """"(topic, payload, *, lifetime=None)": without annotations, which no caller depends on."""
    signature = inspect.signature(function)
    parameters = [parameter.replace(annotation=inspect.Parameter.empty)
                  for parameter in signature.parameters.values()]
    return str(signature.replace(parameters=parameters,
                                 return_annotation=inspect.Signature.empty))


def offered_by(module):
    """Name -> signature, value or base class of all that is public."""
    found = {}
    for name in sorted(module.__all__):
        thing = getattr(module, name)
        if inspect.isfunction(thing):
            found[name] = plain(thing)
        elif not inspect.isclass(thing):
            found[name] = repr(thing)
        else:
            found[name] = "class of " + ", ".join(
                base.__name__ for base in thing.__mro__[1:] if not base.__name__.startswith("_")
                and base is not object)
            if inspect.isfunction(thing.__init__):
                found[f"{name}.__init__"] = plain(thing.__init__)
            for member, function in inspect.getmembers(thing, inspect.isfunction):
                if not member.startswith("_") or member in PROTOCOLS:
                    found[f"{name}.{member}"] = plain(function)
            if dataclasses.is_dataclass(thing):
                found.update({f"{name}.{field.name}": "field" for field in dataclasses.fields(thing)})
    return found


def signature_of(text):
    names = {}
    text = re.sub(r"<[^>]*>", "...", text)  # how a default_factory of a dataclass, or a member of an enum, is shown
    exec(f"def function{text}: pass", names)  # golden text of our own
    return inspect.signature(names["function"])


def broken_calls(old, new):
    """Why a call that fits the signature `old` may not fit `new`; nothing when it always does."""
    positional = (inspect.Parameter.POSITIONAL_ONLY, inspect.Parameter.POSITIONAL_OR_KEYWORD)
    old, new = signature_of(old).parameters, signature_of(new).parameters
    for place, (name, parameter) in enumerate(old.items()):
        if name not in new:
            yield f"the parameter {name} is gone"
        elif parameter.kind in positional and (
                new[name].kind not in positional or list(new).index(name) != place):
            yield f"the parameter {name} is no longer number {place + 1}"
        elif parameter.default not in (inspect.Parameter.empty, new[name].default):
            yield f"without {name} it was {parameter}, now {new[name]}"
    for name, parameter in new.items():
        if name not in old and parameter.default is inspect.Parameter.empty and parameter.kind not in (
                inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.VAR_KEYWORD):
            yield f"it now demands the parameter {name}"


def broken_offers(old, new):
    """Sentences about what `new` no longer offers of `old`, both from offered_by()."""
    for name, text in old.items():
        if name not in new:
            yield f"hearsay.{name} is gone"
        elif text.startswith("("):
            yield from (f"hearsay.{name}{text}: {why}" for why in broken_calls(text, new[name]))
        elif text.startswith("class of "):
            lost = set(text[9:].split(", ")) - set(new[name][9:].split(", "))
            if lost:
                yield f"hearsay.{name} is no longer a {' and a '.join(sorted(lost))}"
        elif text != new[name]:
            yield f"hearsay.{name} was {text}, now {new[name]}"
