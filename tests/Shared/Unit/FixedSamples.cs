using CsCheck;
using Xunit;

namespace Grid;

/// <summary>
/// Draws the same samples in every run, so that a property test fails because of a change and never by chance. In nested namespaces, these
/// extension methods take precedence over CsCheck's random ones. Set <c>GRID_SAMPLES=n</c> to explore other samples.
/// </summary>
/// <remarks>The namespace must therefore enclose those of both unit test projects.</remarks>
internal static class FixedSamples
{
    private const int SamplesDefault = 100;

    private static readonly ulong Seed = ulong.TryParse(Environment.GetEnvironmentVariable("GRID_SAMPLES"), out ulong seed) ? seed : 0;

    /// <summary>Checks the samples, by default on one thread per CPU. Only a full run checks all of them.</summary>
    public static void Sample<T>(this Gen<T> gen, Action<T> check, int iter = SamplesDefault, int threads = 0)
    {
        // Draw all samples first, so that thread scheduling cannot affect them.
        PCG source = new(1, Seed);
        T[] samples = new T[Seeds.DefaultCount(iter)];
        for (int i = 0; i < samples.Length; i++)
            samples[i] = gen.Generate(source, null, out _);
        if (threads == 1)
        {
            for (int i = 0; i < samples.Length; i++)
                CheckOne(i);
        }
        else
        {
            ParallelOptions options = new() { MaxDegreeOfParallelism = threads == 0 ? Environment.ProcessorCount : threads };
            Parallel.For(0, samples.Length, options, CheckOne);
        }

        void CheckOne(int i)
        {
            try
            {
                check(samples[i]);
            }
            catch (Exception failure)
            {
                throw new InvalidOperationException($"Sample {i} of GRID_SAMPLES={Seed}, {Check.Print(samples[i])}: {failure.Message}", failure);
            }
        }
    }

    public static void Sample<T1, T2>(this Gen<(T1, T2)> gen, Action<T1, T2> check, int iter = SamplesDefault, int threads = 0) =>
        Sample<(T1, T2)>(gen, sample => check(sample.Item1, sample.Item2), iter, threads);

    public static void Sample<T1, T2, T3>(this Gen<(T1, T2, T3)> gen, Action<T1, T2, T3> check, int iter = SamplesDefault, int threads = 0) =>
        Sample<(T1, T2, T3)>(gen, sample => check(sample.Item1, sample.Item2, sample.Item3), iter, threads);

    public static void Sample<T1, T2, T3, T4>(this Gen<(T1, T2, T3, T4)> gen, Action<T1, T2, T3, T4> check, int iter = SamplesDefault, int threads = 0) =>
        Sample<(T1, T2, T3, T4)>(gen, sample => check(sample.Item1, sample.Item2, sample.Item3, sample.Item4), iter, threads);

    public static void Sample<T1, T2, T3, T4, T5>(this Gen<(T1, T2, T3, T4, T5)> gen, Action<T1, T2, T3, T4, T5> check, int iter = SamplesDefault, int threads = 0) =>
        Sample<(T1, T2, T3, T4, T5)>(gen, sample => check(sample.Item1, sample.Item2, sample.Item3, sample.Item4, sample.Item5), iter, threads);

    public static void Sample<T1, T2>(this Gen<(T1, T2)> gen, Func<T1, T2, bool> holds, int iter = SamplesDefault, int threads = 0) =>
        Sample<(T1, T2)>(gen, sample => Assert.True(holds(sample.Item1, sample.Item2)), iter, threads);

    public static void Sample<T1, T2, T3, T4>(this Gen<(T1, T2, T3, T4)> gen, Func<T1, T2, T3, T4, bool> holds, int iter = SamplesDefault, int threads = 0) =>
        Sample<(T1, T2, T3, T4)>(gen, sample => Assert.True(holds(sample.Item1, sample.Item2, sample.Item3, sample.Item4)), iter, threads);
}
