using Orleans.Serialization.Cloning;
using Orleans.Serialization.GeneratedCodeHelpers;
using Orleans.Serialization.Serializers;

namespace Grid.Client.Serialization.Codecs;

/// <summary>Copies the fields of an exception that its codec serializes.</summary>
internal sealed class ExceptionCopier<T, TBase, TCodec>(ICodecProvider codecs)
    : OrleansGeneratedCodeHelper.ExceptionCopier<T, TBase>(codecs)
    where T : class, TBase
    where TBase : Exception
    where TCodec : ExceptionCodec<T, TBase>, new()
{
    private readonly ObjectField[] _fields = new TCodec().Fields;

    public override void DeepCopy(T input, T output, CopyContext context)
    {
        base.DeepCopy(input, output, context);
        foreach (ObjectField field in _fields)
            field.Copy(input, output, context);
    }
}
