using System.Text;
using Grid.Client;
using Grid.Server.Transfer;
using Xunit;

namespace Grid.Tests.Server.Transfer;

public sealed class KeyspaceDefinitionTests
{
    private const string Golden = """
        {"name":"carts","singleShard":true,"limits":{"entriesMax":5,"bytesMax":null,"eviction":"leastRecentlyUsed","timeToLive":"01:00:00","version":null,"idleTime":null,"singleShard":null},"indexes":["AQID"]}
        """;

    [Fact]
    public void A_definition_keeps_its_format()
    {
        KeyspaceDefinition definition = KeyspaceDefinition.TryParse(Encoding.UTF8.GetBytes(Golden))!;
        KeyspaceSettings limits = new() { EntriesMax = 5, Eviction = KeyspaceEviction.LeastRecentlyUsed, TimeToLive = TimeSpan.FromHours(1) };
        Assert.Equal(("carts", true, limits), (definition.Name, definition.SingleShard, definition.Limits));
        Assert.Equal([1, 2, 3], Assert.Single(definition.Indexes));
        Assert.Equal(Golden, Encoding.UTF8.GetString(definition.ToJson()));
    }

    [Theory]
    [InlineData("{}")]
    [InlineData("null")]
    [InlineData("""{"name":"a","indexes":null}""")]
    public void An_invalid_definition_is_rejected(string json) => Assert.Null(KeyspaceDefinition.TryParse(Encoding.UTF8.GetBytes(json)));
}
