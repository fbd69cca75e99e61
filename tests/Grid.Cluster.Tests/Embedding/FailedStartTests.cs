using System.Reflection;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Checks that Orleans' grain directories don't outlive a silo that never finished its start.</summary>
public sealed class FailedStartTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Disposing_the_host_ends_the_loops_of_both_directories(bool fails)
    {
        TaskCompletionSource reached = new(TaskCreationOptions.RunContinuationsAsynchronously);
        TaskCompletionSource startupTask = new(TaskCreationOptions.RunContinuationsAsynchronously);
        IHost host = EmbeddedHost.Build(builder =>
        {
            builder.AddGrid();
            builder.UseOrleans(silo => silo.AddStartupTask(RunAsync, ServiceLifecycleStage.ApplicationServices));
        });
        Task starting = host.StartAsync(Token);
        await Until.OverAsync("the startup task runs", reached.Task);
        Task[] loops = [LoopOf(host, "LocalGrainDirectory", "membershipUpdatesTask"), LoopOf(host, "DistributedGrainDirectory", "_runTask")];
        if (fails)
            await FailAsync();
        Assert.DoesNotContain(loops, static loop => loop.IsCompleted);

        host.Dispose();

        await Until.OverAsync("both loops end", Task.WhenAll(loops));
        if (!fails)
            await FailAsync();

        Task RunAsync(IServiceProvider services, CancellationToken cancellation)
        {
            reached.SetResult();
            return startupTask.Task;
        }

        Task FailAsync()
        {
            startupTask.SetException(new InvalidOperationException("The startup task has failed."));
            return Assert.ThrowsAnyAsync<Exception>(() => starting);
        }
    }

    private static Task LoopOf(IHost host, string directory, string field)
    {
        Type type = typeof(ISiloLifecycle).Assembly.GetType($"Orleans.Runtime.GrainDirectory.{directory}", throwOnError: true)!;
        object? loop = type.GetField(field, BindingFlags.Instance | BindingFlags.NonPublic)?.GetValue(host.Services.GetRequiredService(type));
        return Assert.IsType<Task>(loop, exactMatch: false);
    }
}
