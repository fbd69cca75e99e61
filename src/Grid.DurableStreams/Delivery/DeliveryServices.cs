using Grid.DurableStreams.Consumers;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Delivery;

/// <summary>The services that the partitions of one silo share.</summary>
internal sealed record DeliveryServices(
    ProviderContext Context, ImplicitSubscribers Subscribers, GrainTypeSynchronizer GrainTypes, ConsumerCalls Calls, SiloWatch Silos)
{
    public Quarantine Quarantine { get; } = new(Context, Silos, TimeProvider.System);
}

/// <summary>The state that the pumps of one partition share under one claim.</summary>
internal sealed record OwnedPartition(
    PartitionStore Store, CursorTable Table, LogScanner Scanner, CheckpointWriter Checkpoints, ClaimCheck Claim);
