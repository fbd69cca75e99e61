using Grid.Silo.Membership.Peers;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Metadata;

/// <summary>Warns if the membership table was registered after Grid.</summary>
internal sealed class MembershipWarnings(IServiceProvider services) : IRecordStorageWarnings
{
    public ValueTask<IReadOnlyList<string>> CheckAsync(CancellationToken cancellation) => new(services.GetService<IMembershipTable>() is null or LiveVoteFilter
        ? []
        : ["Clustering was configured after AddGrid, so votes from dead silos count: a network partition may lose silos on both sides, and their shards. Configure clustering first."]);
}
