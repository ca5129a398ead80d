"""Calls the service of prices.proto. Usage: client.py ITEM"""
import sys

import hearsay
from prices_pb2 import Item, Price

try:
    answer = hearsay.ask_one("shop.Prices/Get", Item(name=sys.argv[1]).SerializeToString(), wait_for_responder=True)
except hearsay.Unanswered as error:
    if error.status_code != hearsay.StatusCode.NOT_FOUND:
        raise
    print(error.answer.text())
else:
    price = Price.FromString(answer.payload)
    print(f"{price.cents} cents, says {price.server}")
