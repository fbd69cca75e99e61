using Grid.Caching;
using Grid.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Examples;

/// <summary>Publishing and subscribing, and the SignalR backplane.</summary>
public sealed class Topics(RunningGrid running)
{
    [Fact]
    public async Task A_subscriber_receives_what_is_published()
    {
        IGrid grid = running.Grid;
        using CancellationTokenSource ending = new(Program.WaitLimit);
        CancellationToken stopping = ending.Token;
        PriceBoard board = new(ending);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () =>
        {
            #region topics
            ITopic<decimal> tea = grid.GetTopic<decimal>("prices.tea");
            await using ITopicSubscription<decimal> prices = await grid.GetTopic<decimal>("prices.*").SubscribePatternAsync();

            int receivers = await tea.PublishAsync(3.50m);                  // Or from any other process.

            await foreach (TopicMessage<decimal> message in prices.WithCancellation(stopping))
            {
                if (message.IsGap)
                    await board.ReloadAsync();                              // Messages may have been lost.
                else
                    board.Show(message.Topic, message.Value);
            }
            #endregion
        });
        Assert.Equal(("prices.tea", 3.50m), board.Shown);
    }

    [Fact]
    public async Task A_hub_publishes_to_the_topic_of_its_group()
    {
        WebApplicationBuilder builder = WebApplication.CreateBuilder();
        builder.Services.AddSingleton(running.Grid);
        #region signalr
        builder.Services.AddSignalR().AddGridBackplane();
        #endregion
        await using WebApplication app = builder.Build();
        await using ITopicSubscription<byte[]> room = await running.Grid.GetTopic<byte[]>("signalr:*:group:room").SubscribePatternAsync();

        await app.Services.GetRequiredService<IHubContext<Hub>>().Clients.Group("room").SendAsync("Say", "hello");

        Assert.True((await room.FirstAsync()).Value.AsSpan().IndexOf("hello"u8) >= 0);
    }

    private sealed class PriceBoard(CancellationTokenSource ending)
    {
        public (string Topic, decimal Price) Shown { get; private set; }

        public Task ReloadAsync() => Task.CompletedTask;

        public void Show(string topic, decimal price)
        {
            Shown = (topic, price);
            ending.Cancel();
        }
    }
}
