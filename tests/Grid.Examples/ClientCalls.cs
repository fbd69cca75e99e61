using System.Buffers;
using Grid.Client;
using Xunit;

namespace Grid.Examples;

/// <summary>The basic keyspace operations.</summary>
public sealed class ClientCalls(RunningGrid running)
{
    [Fact]
    public async Task Every_call_behaves_as_documented()
    {
        IGrid grid = running.Grid;
        User user = new("Ada", 1), changed = new("Ada", 2);
        UserDatabase db = new();
        ArrayBufferWriter<byte> buffer = new();

        #region client-calls
        IKeyspace<string, User> users = grid.GetKeyspace<string, User>("users");

        await users.SetAsync("u1", user, SetOptions.ExpireAfter(TimeSpan.FromHours(1)));
        GridValue<User> found = await users.GetAsync("u1");                            // Check found.Found, then use found.Value.
        GridEntry<User> entry = await users.GetEntryAsync("u1");                       // Includes the version and expiration.
        await users.SetAsync("u1", changed, SetOptions.IfVersion(entry.Version));      // Compare-and-set; check Applied.
        await users.GetOrAddAsync("u2", db, static (db, token) => db.LoadAsync("u2", token));
        GridValue<User>[] both = await users.GetManyAsync(["u1", "u2"]);
        await users.DeleteAsync("u1");

        IKeyspace hits = grid.GetKeyspace("hits");                                     // An untyped keyspace works with bytes.
        long count = await hits.IncrementAsync("page:1"u8, timeToLive: TimeSpan.FromMinutes(1));   // Expires a minute after the first hit.
        await hits.GetAsync("page:1"u8, buffer);                                       // Writes to your buffer without allocating.
        #endregion

        Assert.Equal((user, user), (found.Value, entry.Value));
        Assert.Equal([changed, new User("u2", 0)], both.Select(static one => one.Value));
        Assert.Equal(1, count);
        Assert.Equal("1"u8, buffer.WrittenSpan);
        Assert.False(await users.ExistsAsync("u1"));
    }

    private sealed record User(string Name, int Visits);

    private sealed class UserDatabase
    {
        public ValueTask<User> LoadAsync(string id, CancellationToken cancellation) => cancellation.IsCancellationRequested ? ValueTask.FromCanceled<User>(cancellation) : new(new User(id, 0));
    }
}
