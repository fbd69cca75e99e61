using Grid.Silo.Keyspaces;
using Grid.Silo.Metadata.Migration;
using Grid.Silo.Records;
using Orleans.Storage;
using Xunit;

namespace Grid.Tests.Moving;

/// <summary>
/// Checks that no acknowledged write is lost when a record moves to another store during writes, even if movers crash at any point.
/// </summary>
public sealed class MovingStorageTests
{
    private const string Name = "shard-record";
    private static readonly GrainId Id = GrainId.Create("grid-shard-record", "3");

    [Fact]
    public void No_acknowledged_write_is_lost_wherever_movers_end()
    {
        for (int seed = 0; seed < 500; seed++)
        {
            Turns turns = new(seed);
            MemoryStorage present = new(turns), next = new(turns);
            MovingStorage Silo() => new(present, new NextRecords("Redis", "Embedded", null!, new(() => next)));
            List<string> acknowledged = [];
            turns.Run(() => Silo().WriteStateAsync(Name, Id, new GrainState<ShardRecordState>(new ShardRecordState { Version = 1, Nonce = Guid.NewGuid() }), default));

            turns.FailsOneOf = 4;
            turns.Run(
                () => WriteAsync(Silo(), "a", acknowledged),
                () => WriteAsync(Silo(), "b", acknowledged),
                () => MoveAsync(Silo(), attempts: 3),
                () => MoveAsync(Silo(), attempts: 3));
            turns.FailsOneOf = 0;
            GrainState<ShardRecordState> last = new(new ShardRecordState());
            turns.Run(async () =>
            {
                Assert.True(await Silo().MoveAsync<ShardRecordState>(Name, Id, default));
                await next.ReadStateAsync(Name, Id, last);
            });
            Assert.True(acknowledged.TrueForAll(last.State!.InSyncSilos.Contains), $"Seed {seed}: of {string.Join(" ", acknowledged)} there is {string.Join(" ", last.State.InSyncSilos)}.");
            Assert.Equal(last.State.InSyncSilos.Count + 1, last.State.Version);
        }
    }

    [Fact]
    public void A_record_read_before_a_move_can_be_written_after_it()
    {
        Turns turns = new(1);
        MemoryStorage present = new(turns), next = new(turns);
        NextRecords there = new("Redis", "Embedded", null!, new(() => next));
        MovingStorage reader = new(present, there);
        turns.Run(async () =>
        {
            GrainState<ShardRecordState> state = new(new ShardRecordState { Version = 1 });
            await reader.WriteStateAsync(Name, Id, state, default);
            Assert.True(await new MovingStorage(present, there).MoveAsync<ShardRecordState>(Name, Id, default));
            state.State = new ShardRecordState { Version = 2 };
            await reader.WriteStateAsync(Name, Id, state, default);

            GrainState<ShardRecordState> old = new(new ShardRecordState { Version = 2 }, "1");
            await Assert.ThrowsAsync<InconsistentStateException>(() => reader.WriteStateAsync(Name, Id, old, CancellationToken.None));
            await Assert.ThrowsAsync<InconsistentStateException>(() => reader.WriteStateAsync(Name, Id, new GrainState<ShardRecordState>(new ShardRecordState()), CancellationToken.None));
            await next.ReadStateAsync(Name, Id, state);
            Assert.Equal(2, state.State.Version);
        });
    }

    [Fact]
    public void An_unchanged_record_replaces_its_marker_when_it_moves_back()
    {
        Turns turns = new(1);
        MemoryStorage first = new(turns), second = new(turns);
        MovingStorage away = new(first, new NextRecords("Redis", "Embedded", null!, new(() => second)));
        MovingStorage back = new(second, new NextRecords("Embedded", "Redis", null!, new(() => first)));
        turns.Run(async () =>
        {
            GrainState<KeyspacesState> state = new(new KeyspacesState { Version = 1, Keyspaces = { ["carts"] = new() } });
            await away.WriteStateAsync("keyspaces", Id, state, default);
            Assert.True(await away.MoveAsync<KeyspacesState>("keyspaces", Id, default));
            Assert.True(await back.MoveAsync<KeyspacesState>("keyspaces", Id, default));

            GrainState<KeyspacesState> returned = new();
            await new MovingStorage(first, null).ReadStateAsync("keyspaces", Id, returned, default);
            Assert.Equal(["carts"], returned.State!.Keyspaces.Keys);
        });
    }

    [Fact]
    public void A_silo_that_knows_only_the_old_store_is_redirected_and_writes_nothing()
    {
        Turns turns = new(1);
        MemoryStorage present = new(turns);
        turns.Run(async () =>
        {
            MovingStorage mover = new(present, new NextRecords("Redis", "Embedded", null!, new(() => new MemoryStorage(turns))));
            Assert.False(await mover.MoveAsync<ClusterState>("cluster", Id, default));
            await mover.WriteStateAsync("cluster", Id, new GrainState<ClusterState>(new ClusterState { ShardCount = 4, Bootstrapped = true, ClusterId = "grid" }), default);
            Assert.True(await mover.MoveAsync<ClusterState>("cluster", Id, default));
            OrleansConfigurationException refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() => new MovingStorage(present, null).ReadStateAsync("cluster", Id, new GrainState<ClusterState>(), CancellationToken.None));
            Assert.Contains("Set Clustering:Provider to Embedded", refusal.Message, StringComparison.Ordinal);

            // A silo of an earlier version must see an existing cluster that is not its own.
            GrainState<ClusterState> mark = new();
            await present.ReadStateAsync("cluster", Id, mark);
            Assert.True(mark.State is { Bootstrapped: true, ClusterId: "moved to Embedded", ShardCount: -1 });
        });
    }

    /// <summary>
    /// Adds names to a record, as a primary changes its in-sync set. An unanswered write is retried until its outcome is known.
    /// </summary>
    private static async Task WriteAsync(MovingStorage storage, string name, List<string> acknowledged)
    {
        for (int number = 0; number < 8; number++)
        {
            GrainState<ShardRecordState> read = new(new ShardRecordState());
            await UntilAnsweredAsync(() => storage.ReadStateAsync(Name, Id, read, default));
            string written = $"{name}{number}";
            ShardRecordState next = new() { Version = read.State!.Version + 1, Nonce = Guid.NewGuid(), InSyncSilos = [.. read.State.InSyncSilos, written] };
            try
            {
                await UntilAnsweredAsync(() => storage.WriteStateAsync(Name, Id, new GrainState<ShardRecordState>(next, read.ETag), default));
                acknowledged.Add(written);
            }
            catch (InconsistentStateException)
            {
                await UntilAnsweredAsync(() => storage.ReadStateAsync(Name, Id, read, default));
                if (read.State.Nonce == next.Nonce)
                    acknowledged.Add(written);
            }
        }
    }

    private static async Task MoveAsync(MovingStorage storage, int attempts)
    {
        for (int attempt = 0; attempt < attempts; attempt++)
        {
            try
            {
                await storage.MoveAsync<ShardRecordState>(Name, Id, default);
            }
            catch (TimeoutException)
            {
                // The mover crashed. The next one resumes from the stored state.
            }
        }
    }

    private static async Task UntilAnsweredAsync(Func<Task> call)
    {
        while (true)
        {
            try
            {
                await call();
                return;
            }
            catch (TimeoutException)
            {
                // The outcome is unknown.
            }
        }
    }
}
