using System.Reflection;
using System.Text.Json;
using Grid.Client.Contracts.Operator;
using Grid.Silo.Features;
using Grid.Silo.Keyspaces;
using Xunit;

namespace Grid.Tests.Following;

public sealed class StoredLinkTests
{
    [Fact]
    public void A_link_and_its_stored_form_have_the_same_fields()
    {
        PropertyInfo[] fields = typeof(FollowLink).GetProperties();
        Assert.Equivalent(
            fields.Select(static field => field.Name),
            LinkHost.FromStored(new()).GetType().GetProperties().Where(static field => field.CanWrite).Select(static field => field.Name),
            strict: true);

        foreach (PropertyInfo field in fields)
        {
            FollowLink stored = new();
            field.SetValue(stored, SampleOf(field.GetValue(stored)));
            Assert.Equal(JsonSerializer.Serialize(stored), JsonSerializer.Serialize(LinkHost.ToStored(LinkHost.FromStored(stored))));
        }
    }

    [Fact]
    public void The_stored_form_keeps_the_name_that_metadata_stores_have() =>
        Assert.StartsWith("Grid.Silo.Keyspaces.FollowLink, Grid.Silo,", typeof(FollowLink).AssemblyQualifiedName, StringComparison.Ordinal);

    private static object SampleOf(object? initial) => initial switch
    {
        bool => true,
        long => 7L,
        FollowPhase => FollowPhase.Pending,
        List<string> => new List<string> { "a" },
        Dictionary<string, string> => new Dictionary<string, string> { ["a"] = "b" },
        _ => "text",
    };
}
