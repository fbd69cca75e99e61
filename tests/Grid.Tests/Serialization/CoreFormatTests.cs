using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.Numerics;
using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using Grid.Client;
using Grid.Client.Serialization;
using Grid.Client.Serialization.Binary;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.Configuration;
using Xunit;

namespace Grid.Tests.Serialization;

/// <summary>Compares the default serializer of Grid.Client.Core with that of Grid.Client, which uses Orleans.</summary>
public sealed class CoreFormatTests
{
    private static readonly DefaultGridSerializer Core = new();
    private static readonly DefaultGridSerializer Full = GoldenBytesTests.WithOrleans;

    private enum Tiny : sbyte;

    private enum Narrow : short;

    private enum Port : ushort;

    private enum Mask : uint;

    private enum Wide : long;

    private enum WideMask : ulong;

    [Fact]
    public void Scalars_have_the_bytes_of_Orleans()
    {
        Random random = new(1);
        foreach (Int128 number in Enumerable.Range(0, 128).SelectMany(bit => Around(Int128.One << bit, random)))
        {
            long bits = (long)number;
            long ticks = (long)((ulong)bits % (ulong)TimeSpan.FromDays(3_000_000).Ticks) + TimeSpan.TicksPerDay;
            Sample[] samples =
            [
                Sample.Of(bits > 0), Sample.Of((char)bits), Sample.Of((sbyte)bits), Sample.Of((byte)bits), Sample.Of((short)bits),
                Sample.Of((ushort)bits), Sample.Of<int?>((int)bits), Sample.Of((uint)bits), Sample.Of<long?>(bits), Sample.Of((ulong)bits),
                Sample.Of(number), Sample.Of((UInt128)number), Sample.Of((BigInteger)number * bits), Sample.Of(new TimeSpan(bits)),
                Sample.Of(BitConverter.Int16BitsToHalf((short)bits)), Sample.Of(BitConverter.Int32BitsToSingle((int)bits)),
                Sample.Of(BitConverter.Int64BitsToDouble(bits)), Sample.Of<Guid?>(MemoryMarshal.Cast<Int128, Guid>([number])[0]),
                Sample.Of(new decimal((int)bits, (int)(bits >> 32), (int)(number >> 64), random.Next(2) == 0, (byte)random.Next(29))),
                Sample.Of(new DateTime(ticks, (DateTimeKind)random.Next(3))), Sample.Of(DateOnly.FromDateTime(new(ticks))),
                Sample.Of(new DateTimeOffset(ticks, TimeSpan.FromMinutes(random.Next(-840, 841)))),
                Sample.Of(TimeOnly.FromDateTime(new(ticks))), Sample.Of((Size)bits), Sample.Of((Level)bits), Sample.Of((Tiny)bits),
                Sample.Of((Narrow)bits), Sample.Of((Port)bits), Sample.Of((Mask)bits), Sample.Of((Wide)bits), Sample.Of((WideMask)bits),
                Sample.Of((DayOfWeek)bits), Sample.Of((DateTimeKind)bits), Sample.Of<FileMode?>((FileMode)bits),
            ];
            foreach (Sample sample in samples)
                Assert.True(Compare(sample, Role.Value) && Compare(sample, Role.NormalizedKey), sample.ToString());
        }

        static Int128[] Around(Int128 power, Random random) =>
            [power - 1, power, -power, 1 - power, -power - 1, power + (random.NextInt64() & (power - 1))];
    }

    [Fact]
    public void Common_types_work_without_Orleans()
    {
        string shared = new('x', 200);
        List<string?> list = [shared, null, "", shared, new('x', 200), "𝄞"];
        Item item = new("tea", 1);
        Assert.All(
            [
                Sample.Of(list), Sample.Of<List<string>?>(null), Sample.Of<double?>(null), Sample.Of<int?[]>([1, null]),
                Sample.Of(new List<int>()), Sample.Of(new HashSet<string> { "a", "b" }), Sample.Of(new HashSet<Size> { Size.Large }),
                Sample.Of(new Dictionary<string, List<string?>> { [shared] = list, ["b"] = list, ["c"] = [] }),
                Sample.Of(new Dictionary<DateTimeOffset, string> { [default] = shared, [DateTimeOffset.UnixEpoch] = shared }),
                Sample.Of<List<byte[]>>([[], [1], []]), Sample.Of<Uri[]>([new("a", UriKind.Relative), new("http://a/")]),
                Sample.Of(new Dictionary<string, Item> { ["a"] = item }), Sample.Of<IReadOnlyList<Item>>([item]),
                Sample.Of<IReadOnlyList<Item>?>(null), Sample.Of<ImmutableArray<Item>>([item]), Sample.Of<List<Payment>>([]),
                Sample.Of<IDelivery>(new Letter(1)), Sample.Of(JsonElement.Parse("[1]")), Sample.Of(JsonNode.Parse("""{"a":1}""")),
            ],
            static sample => Assert.True(Compare(sample, Role.Value)));
    }

    [Fact]
    public void The_core_refuses_a_type_or_writes_the_bytes_of_Orleans()
    {
        Sample[] samples =
        [
            .. Wrap(1.5), .. Wrap("a"), .. Wrap(Size.Large), .. Wrap(GeneratedSize.Large), .. Wrap(new Item("a", 1)),
            .. Wrap(new GeneratedItem("a")), .. Wrap(new DerivedItem("a", 1)), .. Wrap<GeneratedItem>(new DerivedItem("a", 1)),
            .. Wrap<Payment>(new Card("1")), .. Wrap<IDelivery>(new Letter(1)), .. Wrap<IDelivery>(new Parcel(1)), .. Wrap<object>(1),
            .. Wrap<object>(new Item("a", 1)), .. Wrap(new Version(1, 2)), .. Wrap(new List<Item>()), .. Wrap<IList<Item>>([]),
            .. Wrap(new KeyspaceSettings()), .. Wrap(new LinkedList<int>([1])), .. Wrap(JsonNode.Parse("1")), .. Wrap(new JsonObject()),
            Sample.Of<Cell?>(new(1, 2)), Sample.Of<Cell?>(null), Sample.Of(GrainId.Create("a", "b")), Sample.Of(new GridException("a")),
            Sample.Of(new Dictionary<string, int>(StringComparer.Ordinal)), Sample.Of<List<int>>(new Numbers()), Sample.Of(new Numbers()),
            Sample.Of<object[]>(new string[1]), Sample.Of(new Vector2(1, 2)), Sample.Of(System.Net.IPAddress.Loopback),
            Sample.Of<IEnumerable<GeneratedItem>>(new List<DerivedItem> { new("a", 1) }), Sample.Of(new BitArray(1)),
        ];
        bool[] accepted = [.. from sample in samples from role in Enum.GetValues<Role>() select Compare(sample, role)];
        Assert.Contains(true, accepted);
        Assert.Contains(false, accepted);
    }

    [Fact]
    public void The_core_knows_every_type_for_which_Orleans_registers_a_codec()
    {
        TypeManifestOptions manifest = GoldenBytesTests.Services.GetRequiredService<IOptions<TypeManifestOptions>>().Value;
        IEnumerable<Type> types =
            from codec in manifest.Serializers.Concat(manifest.FieldCodecs).Concat(manifest.Converters)
            from contract in codec.GetInterfaces()
            where contract.IsGenericType && contract.GetGenericTypeDefinition() is var definition
                && (definition == typeof(IFieldCodec<>) || definition == typeof(IConverter<,>))
            let type = contract.GenericTypeArguments[0]
            where type.Assembly == typeof(IGrid).Assembly || type.Namespace?.Split('.')[0] is "System" or "Orleans"
            where !type.IsGenericParameter && type.Namespace?.Contains("Contracts", StringComparison.Ordinal) is false
            select type;
        Assert.NotEmpty(types);
        Assert.Empty(types.Where(static type => !Knows(type)).Select(static type => type.ToString()));

        static bool Knows(Type type) => OrleansTypes.NeedsCodecsOfParts(type) || OrleansTypes.HasCodec(type);
    }

    [Fact]
    public void A_number_is_read_with_another_width_as_Orleans_reads_it() => Assert.All<(Sample Stored, Sample Read)>(
        [
            (Sample.Of(1.5f), Sample.Of(1.5)), (Sample.Of(1.5), Sample.Of(1.5m)), (Sample.Of(1.5m), Sample.Of(1.5f)),
            (Sample.Of<short>(-3), Sample.Of<long?>(-3)), (Sample.Of(Level.High), Sample.Of(200u)), (Sample.Of(8), Sample.Of(8.0)),
            (Sample.Of<int[]>([1]), Sample.Of<List<long>>([1])),
        ],
        static pair => Assert.All([Core, Full], serializer => Assert.Equal(
            pair.Read.Write(Full, Role.Value),
            pair.Read.Read(serializer, Role.Value, pair.Stored.Write(Full, Role.Value)).Write(Full, Role.Value))));

    [Fact]
    public void A_stored_value_that_needs_Orleans_names_the_package() => Assert.All<(Sample Stored, Sample Read)>(
        [
            (Sample.Of(new GeneratedItem("a")), Sample.Of(new Item("a", 1))),
            (Sample.Of<IDelivery>(new Parcel(1)), Sample.Of<IDelivery?>(null)),
            (Sample.Of(new HashSet<string>(StringComparer.OrdinalIgnoreCase)), Sample.Of(new HashSet<string>())),
        ],
        static pair => Assert.Contains(
            "package Grid.Client",
            Assert.Throws<NotSupportedException>(() => pair.Read.Read(Core, Role.Value, pair.Stored.Write(Full, Role.Value))).Message,
            StringComparison.Ordinal));

    [Fact]
    public void Truncated_bytes_and_text_that_would_change_are_refused()
    {
        Sample sample = Sample.Of(new Dictionary<string, decimal[]> { ["a"] = [1m], ["b"] = [] });
        byte[] bytes = sample.Write(Core, Role.Value);
        for (int length = 0; length < bytes.Length; length++)
            Assert.Throws<FormatException>(() => sample.Read(Core, Role.Value, bytes[..length]));
        Assert.Throws<FormatException>(() => Core.Deserialize<int[]>([0x20, 0x60, 0xFF, 0xFF, 0xFF, 0x7F, 0xE0]));
        Assert.Throws<OverflowException>(() => Core.Deserialize<float>(Sample.Of(1e300).Write(Core, Role.Value)));
        Assert.Throws<NotSupportedException>(() => Sample.Of<string[]>(["\uD800"]).Write(Core, Role.Value));
    }

    /// <summary>Returns a value, and full, empty and null containers of it.</summary>
    private static Sample[] Wrap<T>(T value)
    {
        Dictionary<string, T> map = new() { ["a"] = value };
        return
        [
            Sample.Of(value), Sample.Of(default(T)), Sample.Of((1, value)), Sample.Of(Tuple.Create(value)), Sample.Of(new T[0, 0]),
            Sample.Of(KeyValuePair.Create(1, value)), Sample.Of(new Box<T>(value)), Sample.Of(map), Sample.Of(map.AsReadOnly()),
            Sample.Of<IReadOnlyDictionary<string, T>>(map), Sample.Of<IDictionary<string, T>?>(null), Sample.Of<T[]?>(null),
            Sample.Of(new SortedDictionary<string, T>(map)), Sample.Of(new ConcurrentDictionary<string, T>(map)),
            Sample.Of(map.ToImmutableDictionary()), Sample.Of(map.ToFrozenDictionary()), Sample.Of(new SortedList<string, T>()),
            Sample.Of<IEnumerable<T>>(map.Values), .. Sequences([value, value]), .. Sequences([]),
        ];

        static Sample[] Sequences(T[] all) =>
        [
            Sample.Of(all), Sample.Of(all.ToList()), Sample.Of(all.ToHashSet()), Sample.Of(new Queue<T>(all)), Sample.Of(new Stack<T>(all)),
            Sample.Of(new Collection<T>(all)), Sample.Of(all.AsReadOnly()), Sample.Of(all.ToImmutableArray()), Sample.Of(all.AsMemory()),
            Sample.Of(all.ToImmutableList()), Sample.Of<IReadOnlyList<T>>(all), Sample.Of<IReadOnlyList<T>>([.. all]),
            Sample.Of<ICollection<T>>(new LinkedList<T>(all)), Sample.Of<IEnumerable>(all), Sample.Of(all.Select(static one => one)),
        ];
    }

    /// <summary>Returns whether the core accepts a sample, after checking that both packages then write and read the same bytes.</summary>
    private static bool Compare(Sample sample, Role role)
    {
        byte[] bytes;
        try
        {
            bytes = sample.Write(Core, role);
        }
        catch (Exception refusal) when (refusal is NotSupportedException or ArgumentNullException or InvalidOperationException)
        {
            bool namesPackage = refusal.Message.Contains("package Grid.Client", StringComparison.Ordinal);
            Assert.True(namesPackage || Try(() => sample.Write(Full, role)) is null, $"{role} {sample}: {refusal}");
            return false;
        }

        Assert.Equal((sample, role, Try(() => sample.Write(Full, role))), (sample, role, Convert.ToHexString(bytes)));
        Assert.Equal((sample, role, Rewrite(Full)), (sample, role, Rewrite(Core)));
        return true;

        string? Rewrite(IGridSerializer reader) => Try(() => sample.Read(reader, role, bytes).Write(Full, role));
    }

    private static string? Try(Func<byte[]> write)
    {
        try
        {
            return Convert.ToHexString(write());
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            return null;
        }
    }

    private sealed record Box<T>(T Value);

    private sealed class Numbers : List<int>;
}
