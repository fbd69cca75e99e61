using Grid.Client;
using Xunit;

namespace Grid.Examples;

/// <summary>Supported key and value types.</summary>
public sealed class Types(RunningGrid running)
{
    [Fact]
    public async Task Plain_types_and_types_with_a_codec_are_values()
    {
        IGrid grid = running.Grid;

        #region types
        // A plain class or record is stored as JSON.
        IKeyspace<string, Order> orders = grid.GetKeyspace<string, Order>("orders");
        await orders.SetAsync("order:17", new Order("Ada", [new OrderLine("tea", 2)]));

        // A type with [GenerateSerializer] uses the Orleans serializer: faster and more compact, but invisible to queries and indexes.
        IKeyspace<Guid, Session> sessions = grid.GetKeyspace<Guid, Session>("sessions");
        Guid id = Guid.NewGuid();
        await sessions.SetAsync(id, new Session { User = "ada", Visits = 1 }, SetOptions.ExpireAfter(TimeSpan.FromMinutes(20)));
        #endregion

        Assert.Equal("tea", (await orders.GetAsync("order:17")).Value!.Lines.Single().Product);
        Assert.Equal("ada", (await sessions.GetAsync(id)).Value!.User);
        Assert.Equal("""{"customer":"Ada","lines":[{"product":"tea","count":2}]}""", (await grid.GetKeyspace<string, string>("orders").GetAsync("order:17")).Value);
    }
}

#region types
public record OrderLine(string Product, int Count);

public record Order(string Customer, List<OrderLine> Lines);

[GenerateSerializer]
public class Session
{
    [Id(0)] public string User { get; set; } = "";
    [Id(1)] public int Visits { get; set; }
}
#endregion
