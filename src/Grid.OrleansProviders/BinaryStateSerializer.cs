using System.Buffers;
using Grid.Client.Serialization;
using Orleans.Serialization;
using Orleans.Storage;

namespace Grid.OrleansProviders;

/// <summary>Has the bytes of <see cref="OrleansGrainStorageSerializer"/>, but throws instead of overflowing the stack.</summary>
internal sealed class BinaryStateSerializer(Serializer serializer) : IGrainStorageSerializer
{
    public BinaryData Serialize<T>(T? input)
    {
        ArrayBufferWriter<byte> bytes = new();
        OrleansNesting.Write(serializer.GetSerializer<T?>(), input, bytes);
        return new BinaryData(bytes.WrittenMemory);
    }

    public T? Deserialize<T>(BinaryData input) => OrleansNesting.Read(serializer.GetSerializer<T?>(), input, serializer.SessionPool);
}
