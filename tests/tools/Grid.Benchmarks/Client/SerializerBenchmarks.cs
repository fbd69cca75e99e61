using BenchmarkDotNet.Attributes;
using Grid.Client.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;

namespace Grid.Benchmarks.Client;

/// <summary>
/// Measures value serialization with the Orleans serializer alone, through a keyspace for a type with a codec, and as JSON.
/// </summary>
[MemoryDiagnoser]
public class SerializerBenchmarks
{
    private readonly Serializer _orleans = new ServiceCollection().AddSerializer().BuildServiceProvider().GetRequiredService<Serializer>();
    private readonly CodedOrder _coded = new("Ada Lovelace", [new CodedLine("tea", 2), new CodedLine("sugar", 1), new CodedLine("a teapot for six", 1)]);
    private readonly PlainOrder _plain = new("Ada Lovelace", [new PlainLine("tea", 2), new PlainLine("sugar", 1), new PlainLine("a teapot for six", 1)]);
    private readonly Form<CodedOrder> _codec;
    private readonly Form<PlainOrder> _json;

    public SerializerBenchmarks()
    {
        OrleansGridSerializer serializer = new(() => _orleans);
        _codec = Form<CodedOrder>.For(serializer);
        _json = Form<PlainOrder>.For(serializer);
    }

    [Benchmark(Baseline = true)]
    public CodedOrder OrleansAlone()
    {
        ScratchWriter writer = ScratchWriter.Take();
        _orleans.Serialize(_coded, writer);
        CodedOrder read = _orleans.Deserialize<CodedOrder>(writer.Memory.Span)!;
        writer.Return();
        return read;
    }

    [Benchmark]
    public CodedOrder WithCodec() => WriteAndRead(_codec, _coded);

    [Benchmark]
    public PlainOrder AsJson() => WriteAndRead(_json, _plain);

    private static T WriteAndRead<T>(Form<T> form, T value)
    {
        ScratchWriter writer = ScratchWriter.Take();
        form.Write(value, writer);
        T read = form.Read(writer.Memory.Span);
        writer.Return();
        return read;
    }
}

/// <summary>An order with an Orleans codec.</summary>
[GenerateSerializer]
public record CodedOrder([property: Id(0)] string Customer, [property: Id(1)] List<CodedLine> Lines);

/// <summary>An order line with an Orleans codec.</summary>
[GenerateSerializer]
public record CodedLine([property: Id(0)] string Product, [property: Id(1)] int Count);

/// <summary>An order without serialization attributes.</summary>
public record PlainOrder(string Customer, List<PlainLine> Lines);

/// <summary>An order line without serialization attributes.</summary>
public record PlainLine(string Product, int Count);
