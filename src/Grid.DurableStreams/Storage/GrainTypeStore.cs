using System.Collections.Immutable;
using Grid.Client;
using Orleans.Metadata;

namespace Grid.DurableStreams.Storage;

/// <summary>The stream bindings of the grain types that subscribe implicitly, which outlast the types' silos. Thread-safe.</summary>
/// <remarks>A type that is stored without bindings no longer subscribes.</remarks>
internal sealed class GrainTypeStore(GridHash<string, byte[]> types, GridStream<byte[]> neighbor)
{
    public static byte[] Encode(GrainBindings grain) => RecordFormat.Encode(grain, static (writer, grain) =>
        writer.WriteList(grain.Bindings, static (writer, binding) =>
            writer.WriteList([.. binding.OrderBy(static property => property.Key, StringComparer.Ordinal)], WriteProperty)));

    public static GrainBindings Decode(string type, byte[] bytes) => new(
        GrainType.Create(type),
        [.. RecordFormat.Decode(bytes, static reader => reader.ReadList(ReadBinding))]);

    public ValueTask<ulong> GetVersionAsync(CancellationToken token) => types.GetVersionAsync(default, token);

    public async Task<Dictionary<GrainType, GrainBindings>> GetAllAsync(CancellationToken token)
    {
        KeyValuePair<string, byte[]>[] stored = await types.GetAllAsync(default, token).ConfigureAwait(false);
        return stored.Select(static type => Decode(type.Key, type.Value)).ToDictionary(static grain => grain.GrainType);
    }

    public async Task SetAsync(GrainBindings grain, CancellationToken token)
    {
        GridBatch batch = DrainingBatch.Start(neighbor);
        batch.Add(types, all => all.SetAsync(grain.GrainType.ToString()!, Encode(grain)));
        await batch.ExecuteAsync(default, token).ConfigureAwait(false);
    }

    private static ImmutableDictionary<string, string> ReadBinding(BinaryReader reader) =>
        reader.ReadList(static reader => KeyValuePair.Create(reader.ReadString(), reader.ReadString())).ToImmutableDictionary();

    private static void WriteProperty(BinaryWriter writer, KeyValuePair<string, string> property)
    {
        writer.Write(property.Key);
        writer.Write(property.Value ?? "");
    }
}
