using Grid.Consensus;
using Grid.Server.Configuration;
using Grid.Server.Serving;
using Grid.Silo.Metadata.Migration;
using Grid.Silo.Operators;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Tests.Moving;

/// <summary>Tests a silo that is configured with a second store in addition to the current one.</summary>
public sealed class NextRecordsTests
{
    [Fact]
    public async Task Both_stores_are_registered_without_a_dependency_cycle()
    {
        Dictionary<string, string?> settings = new() { ["Clustering:Provider"] = "Redis", ["Clustering:ConnectionString"] = "127.0.0.1:1", ["Clustering:Next"] = "Embedded" };
        using IHost host = SiloHost.Build(ServerSettings.Read(ServerConfiguration.Load(null, settings)));
        Task<RecordsMover> made = Task.Run(() => host.Services.GetRequiredService<RecordsMover>());
        await Until(made);
        NextRecords next = host.Services.GetRequiredService<NextRecords>();
        Assert.Equal(("Redis", "Embedded"), (next.Present, next.Name));
        Assert.IsType<RegisterMembershipTable>(next.Table);
        Assert.IsType<RegisterGrainStorage>(next.Storage);
    }

    /// <summary>Waits with a timeout that only a circular dependency reaches, even if compilation gets a tenth of a CPU.</summary>
    private static Task Until(Task made) => made.WaitAsync(TimeSpan.FromMinutes(5), TestContext.Current.CancellationToken);
}
