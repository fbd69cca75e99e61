using Grid.Replication.Sessions;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Compares <see cref="ClientTable{T}"/> with a dictionary.</summary>
public sealed class ClientTableTests
{
    [Theory]
    [InlineData(1, 3)]
    [InlineData(2, 20)]
    [InlineData(3, 300)]
    public void Random_changes_give_the_same_contents_as_a_dictionary(int seed, int clientCount)
    {
        Random random = new(seed);
        ulong[] clients = [0, ulong.MaxValue, .. Enumerable.Range(0, clientCount).Select(_ => (ulong)random.NextInt64())];
        ClientTable<string> table = new();
        Dictionary<ulong, string> expected = [];
        for (int step = 0; step < 3000; step++)
        {
            ulong client = clients[random.Next(clients.Length)];
            string state = $"state {step}";
            if (random.Next(2) == 0)
                Assert.Equal(expected.TryAdd(client, state), table.TryAdd(client, state));
            else
                Assert.Equal(expected.Remove(client), table.Remove(client));

            Assert.Equal(expected.Count, table.Count);
            Assert.True(Array.TrueForAll(clients, one => table.Find(one) == expected.GetValueOrDefault(one)), $"Step {step}");
        }

        Assert.Equal(expected.Select(static entry => (entry.Key, entry.Value)).Order(), table.Order());
        table.Clear();
        Assert.Empty(table.States);
    }
}
