using Grid.Client;
using Grid.Client.Serialization;
using Grid.Tests.Pages;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Xunit;

namespace Grid.Tests.Serialization;

/// <summary>Compares both client packages with the bytes of the client that had only one.</summary>
public sealed class GoldenBytesTests
{
    internal static ServiceProvider Services { get; } = new ServiceCollection().AddSerializer().BuildServiceProvider();

    internal static DefaultGridSerializer WithOrleans { get; } = new OrleansGridSerializer(Services.GetRequiredService<Serializer>);

    [Fact]
    public void Both_packages_write_and_read_the_golden_keys_and_values()
    {
        AssertGolden(WithOrleans, GoldenSamples.Shared, "golden-shared-1.txt");
        AssertGolden(new DefaultGridSerializer(), GoldenSamples.Shared, "golden-shared-1.txt");
        AssertGolden(WithOrleans, GoldenSamples.WithOrleans, "golden-orleans-1.txt");
    }

    [Fact]
    public void The_core_names_the_package_for_the_other_types() => Assert.All(
        from sample in GoldenSamples.WithOrleans from role in Enum.GetValues<Role>() select (sample, role),
        static one => Assert.Contains(
            "the package Grid.Client",
            Assert.Throws<NotSupportedException>(() => one.sample.Write(new DefaultGridSerializer(), one.role)).Message,
            StringComparison.Ordinal));

    [Fact]
    public void Settings_and_exceptions_have_their_golden_bytes_after_a_copy_and_a_read()
    {
        Serializer serializer = Services.GetRequiredService<Serializer>();
        DeepCopier copier = Services.GetRequiredService<DeepCopier>();
        string[] lines = ReadLines("golden-messages-1.txt");
        Assert.Equal(GoldenSamples.Messages.Length, lines.Length);
        foreach ((object message, string golden) in GoldenSamples.Messages.Zip(lines))
        {
            Assert.Equal(golden, Write(message));
            Assert.Equal(golden, Write(copier.Copy(message)!));
            object read = serializer.Deserialize<object>(Convert.FromHexString(golden))!;
            Assert.IsType(message.GetType(), read);
            Assert.Equal(golden, Write(read));
        }

        string Write(object message) => Convert.ToHexString(serializer.SerializeToArray(message));
    }

    [Fact]
    public void Every_public_exception_of_the_core_has_a_codec() => Assert.All(
        typeof(GridException).Assembly.GetExportedTypes().Where(static type => type.IsAssignableTo(typeof(GridException))),
        static type => Assert.Equal(
            $"Codec_{type.Name}", Services.GetRequiredService<Serializer>().SessionPool.CodecProvider.GetCodec(type).GetType().Name));

    internal static void AssertGolden(IGridSerializer serializer, Sample[] samples, string file)
    {
        string[] lines = ReadLines(file);
        Assert.Equal(samples.Length, lines.Length);
        foreach ((Sample sample, string line) in samples.Zip(lines))
        {
            foreach ((Role role, string golden) in Enum.GetValues<Role>().Zip(line.Split(' ')))
            {
                Assert.Equal((sample, role, golden), (sample, role, Convert.ToHexString(sample.Write(serializer, role))));
                Sample read = sample.Read(serializer, role, Convert.FromHexString(golden));
                Assert.Equal((sample, role, golden), (sample, role, Convert.ToHexString(read.Write(serializer, role))));
            }
        }
    }

    private static string[] ReadLines(string file) =>
        File.ReadAllLines(Path.Combine(Page.Root, "tests", "Grid.Tests", "Serialization", file));
}
