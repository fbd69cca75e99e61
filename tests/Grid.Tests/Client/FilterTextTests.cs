using System.Text;
using Grid.Admin.Data;
using Grid.Formats.Queries;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests the filter syntax of <c>grid query</c> and the data browser against one value.</summary>
public sealed class FilterTextTests
{
    private const string Value = """
        { "customer": "o'neil", "total": 100.50, "gift": true, "placed": "2026-01-31T10:00:00Z", "address": { "zip": 7 },
          "tags": ["x", "y"], "wrapped": { "$type": "List", "$values": [1, 2] }, "note": null, "lines": [{ "sku": "tea" }] }
        """;

    [Theory]
    [InlineData("", true)]
    [InlineData("customer = 'o''neil' and total>100", true)]
    [InlineData("Customer == \"o'neil\" AND total <= 1e2", false)]
    [InlineData("total = 100.5 or gift = false and total = 0", true)]
    [InlineData("(total = 100.5 or gift = false) and total = 0", false)]
    [InlineData("not address.zip != 7", true)]
    [InlineData("address.zip in (1, 7)", true)]
    [InlineData("note in ('a', null)", true)]
    [InlineData("missing = null and address != null", true)]
    [InlineData("tags contains 'y' and wrapped contains 2", true)]
    [InlineData("tags contains 'z'", false)]
    [InlineData("customer startswith 'o'", true)]
    [InlineData("placed > time'2026-01-31' and placed < instant'2026-01-31T11:30:00+01:00'", true)]
    [InlineData("lines[].sku = 'tea' and wrapped[] > 1 and not tags[] startswith 'z'", true)]
    [InlineData("customer > 5", false)]
    public void A_filter_is_evaluated(string filter, bool matches)
    {
        TermEvaluator evaluator = new();
        BoundTerm condition = evaluator.Bind(Query.Decode(new Query(FilterText.Parse(filter)).Encode()).Filter);
        Assert.True(evaluator.TryRead([], Encoding.UTF8.GetBytes(Value)));
        Assert.Equal(matches, evaluator.Holds(condition));
    }

    [Theory]
    [InlineData("customer = ada", "ada at character 12")]
    [InlineData("customer = 'ada", "' at character 12")]
    [InlineData("total >", "ends")]
    [InlineData("total 5", "5 at character 7")]
    [InlineData("(total = 5", "')'")]
    [InlineData("total = 5 gift", "gift at character 11")]
    [InlineData("placed = time'soon'", "time'soon'")]
    [InlineData("total startswith 5", "text in quotes")]
    [InlineData("((((((((((((((((((((((((((((((((((a = 1", "nested")]
    public void An_invalid_filter_is_explained(string filter, string explanation) =>
        Assert.Contains(explanation, Assert.Throws<FormatException>(() => FilterText.Parse(filter)).Message);
}
