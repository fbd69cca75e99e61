using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Reflection.Emit;

namespace Grid.Client.Serialization.RoundTrips;

/// <summary>An instruction of a method, with the offset after it and the member or type that it refers to.</summary>
internal readonly record struct Instruction(OpCode Operation, int Operand, int End, MemberInfo? Member)
{
    private const byte TwoBytePrefix = 0xFE;

    private static readonly Dictionary<short, OpCode> Operations =
        typeof(OpCodes).GetFields().Select(static field => (OpCode)field.GetValue(null)!).ToDictionary(static code => code.Value);

    /// <summary>The name that all forms of the operation share.</summary>
    public string Name => Operation.Name!.Split('.')[0];

    /// <summary>The index of the local variable or argument. The shortest forms have it in their names.</summary>
    public int Variable => Operation.OperandType == OperandType.InlineNone ? Operation.Name![^1] - '0' : Operand;

    public bool IsSetBy(Instruction other) => other.Name == "stloc" && other.Variable == Variable;

    [RequiresUnreferencedCode(ReflectionSupport.Reason)]
    public static IEnumerable<Instruction> Decode(MethodBase method)
    {
        Type[]? typeArguments = method.DeclaringType?.GetGenericArguments();
        Type[] methodArguments = method.IsGenericMethod ? method.GetGenericArguments() : [];
        byte[] code = method.GetMethodBody()?.GetILAsByteArray() ?? [];
        for (int position = 0; position < code.Length;)
        {
            OpCode operation =
                Operations[code[position] == TwoBytePrefix ? BinaryPrimitives.ReadInt16BigEndian(code.AsSpan(position)) : code[position]];
            position += operation.Size;
            (int operand, int size) = operation.OperandType switch
            {
                OperandType.InlineNone => (0, 0),
                OperandType.ShortInlineBrTarget or OperandType.ShortInlineI or OperandType.ShortInlineVar => ((sbyte)code[position], 1),
                OperandType.InlineVar => (BinaryPrimitives.ReadUInt16LittleEndian(code.AsSpan(position)), 2),
                OperandType.InlineI8 or OperandType.InlineR => (0, 8),
                OperandType.InlineSwitch => (0, 4 + (4 * IntAt(position))),
                _ => (IntAt(position), 4),
            };
            position += size;
            bool hasToken = operation.OperandType
                is OperandType.InlineField or OperandType.InlineMethod or OperandType.InlineType or OperandType.InlineTok;
            yield return new(
                operation, operand, position, hasToken ? method.Module.ResolveMember(operand, typeArguments, methodArguments) : null);
        }

        int IntAt(int position) => BinaryPrimitives.ReadInt32LittleEndian(code.AsSpan(position));
    }
}
