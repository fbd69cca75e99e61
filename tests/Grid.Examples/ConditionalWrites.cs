using Grid.Client;
using Xunit;

namespace Grid.Examples;

/// <summary>Conditional writes.</summary>
public sealed class ConditionalWrites(RunningGrid running)
{
    [Fact]
    public async Task No_concurrent_change_is_lost()
    {
        IKeyspace<string, Order> orders = running.Grid.GetKeyspace<string, Order>("conditional");

        #region conditional-writes
        SetResult created = await orders.SetAsync("order:17", new Order("Ada", []), SetOptions.IfAbsent);      // Not applied if the key exists.

        GridEntry<Order> found = await orders.GetEntryAsync("order:17");                                       // Returns the value and its version.
        Order changed = found.Value! with { Lines = [new OrderLine("tea", 2)] };
        SetResult set = await orders.SetAsync("order:17", changed, SetOptions.IfVersion(found.Version));       // Compare-and-set.
        if (!set.Applied)
            Console.WriteLine("Another writer changed the order. Read it again and retry.");
        #endregion

        Assert.True(created.Applied);
        Assert.True(set.Applied);
        Assert.False((await orders.SetAsync("order:17", changed, SetOptions.IfVersion(found.Version))).Applied);
    }
}
