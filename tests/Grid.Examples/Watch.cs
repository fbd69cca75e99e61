using Grid.Client;
using Xunit;

namespace Grid.Examples;

/// <summary>Watching a keyspace for changes.</summary>
public sealed class Watch(RunningGrid running)
{
    [Fact]
    public async Task Changes_are_delivered_from_a_position()
    {
        IKeyspace<string, int> stock = running.Grid.GetKeyspace<string, int>("watched-stock");
        ChangePosition position = await stock.GetPositionAsync();
        await stock.SetAsync("tea", 3);
        using CancellationTokenSource ending = new(Program.WaitLimit);
        string before = position.ToString();
        Task loop = WatchAsync(stock, position, ending.Token);
        while (position.ToString() == before)
            await Task.Delay(5, ending.Token);
        await ending.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => loop);
    }

    private static async Task WatchAsync(IKeyspace<string, int> stock, ChangePosition position, CancellationToken closing)
    {
        #region watch
        await foreach (GridChange<string, int> change in stock.WatchAsync(new WatchOptions { WithValues = true, Position = position }, closing))
            Console.WriteLine($"{change.Kind}: {change.Key} {change.Value}");
        #endregion
    }
}
