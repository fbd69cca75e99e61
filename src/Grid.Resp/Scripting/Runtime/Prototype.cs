namespace Grid.Resp.Scripting.Runtime;

/// <summary>
/// The operations of the interpreter. A is the register for the result, and B and C are operands, unless a comment says otherwise. An
/// operand is a register or, if it is negative, the complement of a constant's index.
/// </summary>
internal enum Operation
{
    Move,

    /// <summary>Clears B registers.</summary>
    LoadNil,

    /// <summary>Reads upvalue B.</summary>
    GetUpvalue,

    /// <summary>Sets upvalue A to B.</summary>
    SetUpvalue,
    GetGlobal,
    SetGlobal,
    GetIndex,

    /// <summary>Sets key B of operand A to C.</summary>
    SetIndex,

    /// <summary>Precedes an assignment of the form <c>n = n + step</c> in a library. See <see cref="LibraryState"/>.</summary>
    NoteCounter,

    /// <summary>Puts B[C] into A, and B into the next register.</summary>
    GetMethod,

    /// <summary>Creates a table for B elements and C fields.</summary>
    NewTable,

    /// <summary>Stores the B registers after table A, following its first C elements.</summary>
    SetElements,
    Add,
    Subtract,
    Multiply,
    Divide,
    Modulo,
    Power,
    Negate,
    Not,
    Length,

    /// <summary>Joins the registers from B to C.</summary>
    Concatenate,
    Equal,
    NotEqual,
    Less,
    LessOrEqual,

    /// <summary>Continues at C if B is true.</summary>
    JumpIf,

    /// <summary>Continues at C if B is false or nil.</summary>
    JumpUnless,

    /// <summary>Calls A with the B registers after it, and leaves C results from A on.</summary>
    Call,

    /// <summary>A call whose callee, if it is written in Lua, replaces the running function.</summary>
    TailCall,

    /// <summary>Returns B registers from A on.</summary>
    Return,

    /// <summary>Checks the start, limit and step in the registers from A on, and continues at C.</summary>
    StartCount,

    /// <summary>Advances the counter A, and unless it has passed the limit, sets the loop's variable and continues at C.</summary>
    Count,

    /// <summary>Calls the iterator A for B variables, and unless the first is nil, continues at C.</summary>
    Iterate,

    /// <summary>Ends the scope of the captured variables from register A on.</summary>
    Close,

    /// <summary>Creates a closure of the nested function B.</summary>
    NewClosure,

    /// <summary>Copies C values of <c>...</c>.</summary>
    Varargs,
}

/// <summary>An instruction. See <see cref="Operation"/> for the meaning of its fields.</summary>
internal readonly record struct Instruction(Operation Operation, int A, int B = 0, int C = 0)
{
    /// <summary>As a number of results, all that there are. As a number of inputs, all up to the last result of the previous instruction.</summary>
    public const int All = -1;
}

/// <summary>A compiled function. It is immutable, so all threads share it.</summary>
internal sealed class Prototype
{
    public required string ChunkName { get; init; }

    public required Instruction[] Code { get; init; }

    /// <summary>The source line of each instruction.</summary>
    public required int[] Lines { get; init; }

    public required LuaValue[] Constants { get; init; }

    public required Prototype[] Functions { get; init; }

    /// <summary>For each upvalue, a register of the enclosing function, or the complement of the index of one of its upvalues.</summary>
    public required int[] Captures { get; init; }

    /// <summary>Descriptions of operands for error messages, such as <c>local 'x'</c>.</summary>
    public required Dictionary<(int Instruction, int Operand), string> OperandNames { get; init; }

    public required int Registers { get; init; }

    public required int Parameters { get; init; }

    public required bool HasVarargs { get; init; }

    /// <summary>Whether the function reads its extra arguments from the table <c>arg</c>, which follows its parameters.</summary>
    public required bool UsesArgTable { get; init; }
}
