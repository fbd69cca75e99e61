using Grid.Client;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>Stores values of deeply nested generic types in every place. Each comes back equal, or Grid has warned or refused.</summary>
public sealed class RoundTripPropertyTests
{
    private const int ValuesPerType = 4;

    private static readonly int Types = Suite.IsFullRun ? 60 : 30;
    private static readonly int FirstSeed = Types * (int.TryParse(Environment.GetEnvironmentVariable("GRID_SAMPLES"), out int n) ? n : 0);

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task A_value_comes_back_equal_unless_Grid_has_warned_or_refused(bool hasCodec, bool isStrict)
    {
        await using ObservedGrid host = new(isStrict, StateStore.AddTo);
        Trips trips = new(host, hasCodec, isStrict);
        for (int seed = FirstSeed; seed < FirstSeed + Types; seed++)
        {
            trips.Seed = (2 * seed) + (isStrict ? 1 : 0);
            await Shape.Generate(new Random(trips.Seed), hasCodec).AcceptAsync(trips);
        }

        Assert.True(trips.Failures.Count == 0, string.Join('\n', trips.Failures.Values));
        Assert.InRange(trips.Reported, 1, trips.Equal);
    }

    private sealed class Trips(ObservedGrid host, bool hasCodec, bool isStrict) : IShapeVisitor
    {
        private readonly Places _places = new(host);

        public int Seed { get; set; }

        public int Equal { get; private set; }

        public int Reported { get; private set; }

        /// <summary>The first failure of each seed.</summary>
        public Dictionary<int, string> Failures { get; } = [];

        public async Task VisitAsync<T>(Shape<T> shape)
        {
            Random random = new(Seed);
            for (int i = 0; i < ValuesPerType; i++)
            {
                T value = shape.Create(random);
                foreach ((string place, Func<Task> write, Func<Task<T>> read) in _places.Of<T, T>(value, hasCodec))
                {
                    if (await TryAsync(shape, value, write, read) is { } failure)
                        Failures.TryAdd(Seed, $"Seed {Seed}, {place}: {failure}; wrote {shape.Show(value)} as {typeof(T)}");
                }
            }
        }

        private async Task<string?> TryAsync<T>(Shape<T> shape, T value, Func<Task> write, Func<Task<T>> read)
        {
            host.Outcomes.Clear();
            Exception? refusal = await Record.ExceptionAsync(write);
            if (refusal is not (null or GridSerializationException))
                return $"the write threw {refusal}";
            if (refusal is not null || !host.Outcomes.IsEmpty)
            {
                Reported++;
                return !shape.IsLossy ? $"a false report: {refusal?.Message ?? host.Warnings.Last()}"
                    : !host.Outcomes.IsEmpty && isStrict != refusal is not null ? $"the outcome of the other mode: {refusal?.Message}"
                    : null;
            }

            string? shown = null;
            Exception? failure = await Record.ExceptionAsync(async () => shown = shape.Show(await read()));
            Equal++;
            return shown == shape.Show(value) ? null : $"silently read as {shown ?? failure!.Message}";
        }
    }
}
