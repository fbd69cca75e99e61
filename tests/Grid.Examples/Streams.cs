#region streams
using System.Text;
using Grid.Formats.Buffers;
using Grid.Silo;
using Grid.Streams;
#endregion
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
#region streams
using Orleans.Streams;
using Orleans.Streams.Core;
#endregion
using Xunit;

namespace Grid.Examples;

/// <summary>An application's own streams on the grid's provider.</summary>
public sealed class Streams
{
    [Fact]
    public Task Posted_messages_reach_the_lamp_grain_in_order() => Program.RunAsync(PrintedProgram, static async host =>
    {
        // A stream fails after ten seconds without an acknowledgement, and the lamp's grain has yet to be activated.
        host.Services.GetRequiredService<IOptionsMonitor<GridStreamOptions>>().Get("lamps").DeliveryTimeMax = Program.WaitLimit;
        using HttpClient http = Program.HttpOf(host);
        (await http.PostAsync("/lamps/kitchen/on", null)).EnsureSuccessStatusCode();
        (await http.PostAsync("/lamps/kitchen/dim", null)).EnsureSuccessStatusCode();
        IServiceProvider services = host.Services;

        #region stream-control
        IGridStreamControl control = services.GetRequiredKeyedService<IGridStreamControl>("lamps");
        StreamId kitchen = StreamId.Create("commands", "kitchen");
        await control.WhenHeldAtMostAsync(kitchen, 0);                      // Waits until all items from this silo are delivered.
        int dropped = control.Abandon(kitchen);                             // Drops queued items and resets a failed stream.
        #endregion

        Assert.Equal(0, dropped);
        Assert.Equal("on dim", await services.GetRequiredService<IGrainFactory>().GetGrain<ILampGrain>("kitchen").ReceivedAsync());
    });

    private static async Task PrintedProgram(string[] args)
    {
        #region streams
        WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
        builder.AddGrid();
        builder.UseOrleans(silo => silo.AddGridStreams("lamps"));           // Use the same name on every silo.
        WebApplication app = builder.Build();

        app.MapPost("/lamps/{lamp}/{command}", async (string lamp, string command, [FromKeyedServices("lamps")] IStreamProvider streams) =>
        {
            PooledBuffer item = PooledBuffer.Rent(command.Length);
            item.Write(Encoding.UTF8.GetBytes(command));
            await streams.GetStream<PooledBuffer>(StreamId.Create("commands", lamp)).OnNextAsync(item);    // Takes ownership; waits if the stream is full.
        });

        await app.RunAsync();
        #endregion
    }
}

#region streams
public interface ILampGrain : IGrainWithStringKey
{
    Task<string> ReceivedAsync();
}

[ImplicitStreamSubscription("commands")]                                    // Activates one grain per stream on its first item.
public class LampGrain : Grain, ILampGrain, IStreamSubscriptionObserver, IAsyncObserver<PooledBuffer>
{
    private readonly List<string> _received = [];

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) => handleFactory.Create<PooledBuffer>().ResumeAsync(this);

    public Task OnNextAsync(PooledBuffer item, StreamSequenceToken? token = null)
    {
        _received.Add(Encoding.UTF8.GetString(item.Span));
        item.ReleaseReceived();
        return Task.CompletedTask;
    }

    public Task OnErrorAsync(Exception ex) => Task.CompletedTask;

    public Task<string> ReceivedAsync() => Task.FromResult(string.Join(' ', _received));
}
#endregion
